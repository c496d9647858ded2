package etcd

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/internal/shared/lockerr"
)

// proxyRenewalTimeout bounds the keep-alive of checkProxy. A proxy takes up to half a second.
const proxyRenewalTimeout = 2 * time.Second

var errProxyLogin = fmt.Errorf("%w: a lease could not be renewed through the grpc-proxy, most likely because it does not pass logins on "+
	"for keep-alives, which etcd requires since 3.4.42, 3.5.28 and 3.6.9", lockerr.ErrUnfit)

// isProxy reports whether a list of members came from a grpc-proxy, which lists only proxies, without ids.
func isProxy(list *pb.MemberListResponse) bool {
	return len(list.GetMembers()) > 0 && list.Members[0].ID == 0
}

// checkProxy returns errProxyLogin if the store has logged in through a grpc-proxy, and cannot renew a lease there. It
// tries a renewal, because a later proxy may work, and the proxy hides etcd's refusal. Any other failure is left to the
// test lock of package driver.
func (s *store) checkProxy(ctx context.Context) error {
	list, _ := send(ctx, s.cluster, func(ctx context.Context, l *link) (*pb.MemberListResponse, error) {
		if l.token == "" {
			return nil, nil
		}
		return l.listMembers(ctx)
	})
	var probe lease
	if !isProxy(list) || s.ensureLease(ctx, &probe, probeLeaseTTL) != nil {
		return nil
	}
	defer s.idle.discard(&probe)
	bounded, cancel := context.WithTimeout(ctx, proxyRenewalTimeout)
	defer cancel()
	answers, _ := s.keepAlive(bounded, []int64{probe.id})
	if answer := answers[probe.id]; ctx.Err() != nil || answer != nil && keepAliveError(answer, probe.ttl) == nil {
		return nil
	}
	if _, err := s.do(ctx, clientv3.OpGet(s.prefix+"probe")); err != nil {
		return nil // etcd is unavailable, so the renewal proves nothing
	}
	return errProxyLogin
}
