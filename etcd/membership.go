package etcd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/random"
)

const (
	// silentAddressTimeout is how long the first request waits for an address that does not answer.
	silentAddressTimeout = 500 * time.Millisecond
	// comparisonTimeout bounds the comparison of one address.
	comparisonTimeout = 2 * time.Second
	// probeLeaseTTL ends the lease of a check whose client has died.
	probeLeaseTTL = 10 * time.Second
)

// membership knows which addresses lead to the cluster in use. Independent servers would each grant the same lock, so
// only releases are sent while an address is known to lead to another cluster.
type membership struct {
	mu sync.Mutex // guards the maps
	// verified are known to be members of one cluster.
	verified map[*member]bool
	// separate are known not to be members of that cluster. An entry remains while its address does not answer.
	separate map[*member]*separateError
}

// nameOneCluster insists on the same cluster, because clients that chose different ones would each hold the lock.
const nameOneCluster = "name only the members of one cluster, the same for all clients"

// separateError names two addresses of different clusters.
type separateError struct{ home, other string }

func (e *separateError) Error() string {
	return fmt.Sprintf("%v: %s and %s are not members of one etcd cluster, so each would grant the same lock; %s",
		lockerr.ErrUnfit, e.home, e.other, nameOneCluster)
}

func (e *separateError) Unwrap() []error { return []error{lockerr.ErrUnfit, lockerr.ErrMismatch} }

// standaloneError reports a cluster of one member, and a second address that could not be compared with it.
type standaloneError struct {
	home, other string
	reason      error
}

func (e *standaloneError) Error() string {
	return fmt.Sprintf("%v: %s is the only member of its etcd cluster, so %s may be an independent server (%v); %s",
		lockerr.ErrUnfit, e.home, e.other, e.reason, nameOneCluster)
}

func (e *standaloneError) Unwrap() error { return lockerr.ErrUnfit }

// conflict returns why no lock may be taken or renewed, or nil.
func (c *membership) conflict() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, err := range c.separate {
		return err
	}
	return nil
}

func (c *membership) isVerified(m *member) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.verified[m]
}

func (c *membership) isSeparate(m *member) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.separate[m] != nil
}

// reset clears verified, whose entries were relative to another member's cluster.
func (c *membership) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.verified)
}

// record stores the result of a comparison with m. It ignores errors other than a separateError.
func (c *membership) record(m *member, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if separate, is := errors.AsType[*separateError](err); is {
		c.separate[m] = separate
		delete(c.verified, m)
	} else if err == nil {
		c.verified[m] = true
		delete(c.separate, m)
	}
}

// comparison checks whether an address is in the same cluster as the member of a link.
type comparison struct {
	*member
	// serving is closed once the address has answered a probe.
	serving chan struct{}
	// done is closed when the comparison has ended. err may be read then.
	done chan struct{}
	err  error
}

func (q *comparison) isServing() bool {
	select {
	case <-q.serving:
		return true
	default:
		return false
	}
}

// compareAll starts to compare each other address with the member of home. Each comparison records its own result
// in c.membership.
func (c *cluster) compareAll(home *link) []*comparison {
	var comparisons []*comparison
	for _, m := range c.members {
		if m == home.member {
			continue
		}
		q := &comparison{member: m, serving: make(chan struct{}), done: make(chan struct{})}
		comparisons = append(comparisons, q)
		go func() {
			defer close(q.done)
			q.err = c.compare(home, q)
			c.membership.record(m, q.err)
		}()
	}
	return comparisons
}

// compare returns nil if the address of q is a member of the cluster of home, and a separateError if it is not. Any
// other error is inconclusive.
func (c *cluster) compare(home *link, q *comparison) error {
	ctx, cancel := context.WithTimeout(home.lifeCtx, comparisonTimeout)
	defer cancel()
	err := q.probe(ctx, c.prefix)
	if answered(err) {
		close(q.serving)
		if c.membership.isVerified(q.member) && !q.differs(home.member) {
			return nil
		}
		err = c.compareByLease(ctx, home, q.member)
	}
	if q.differs(home.member) {
		return &separateError{home.addr, q.addr}
	}
	return err
}

// compareByLease lets one member grant a lease, and the other revoke it. That works only within one cluster. Equal
// cluster ids prove nothing, because they are derived from the peer URLs, which are the same by default.
func (c *cluster) compareByLease(ctx context.Context, home *link, other *member) error {
	token, err := other.authenticate(ctx, home.as) // the members share their users
	if err != nil {
		return err
	}
	id := 1 + random.N[int64](math.MaxInt64) // two servers with the same settings might choose the same id
	_, err = home.leases.LeaseGrant(home.withToken(ctx), &pb.LeaseGrantRequest{ID: id, TTL: int64(probeLeaseTTL / time.Second)})
	if err != nil {
		return translate(ctx, err)
	}
	revoke := &pb.LeaseRevokeRequest{ID: id}
	_, err = pb.NewLeaseClient(other.clientConn()).LeaseRevoke(withToken(ctx, token), revoke)
	err = translate(ctx, err)
	if !errors.Is(err, errExpired) {
		return err
	}
	// The lease may simply have expired. The clusters are known to differ only if home still has it.
	if _, err := home.leases.LeaseRevoke(home.withToken(ctx), revoke); err != nil {
		return fmt.Errorf("cannot check that %s and %s belong to one cluster: %v", home.addr, other.addr, translate(ctx, err))
	}
	return &separateError{home.addr, other.addr}
}

// verifyAddresses compares the other addresses with the member of a new link, before the link is used.
// Silent addresses are left to monitor: a real cluster must work without them.
func (c *cluster) verifyAddresses(ctx context.Context, home *link) error {
	if c.membership.isVerified(home.member) {
		c.compareAll(home)
		return nil
	}
	c.membership.reset()
	lag, cancel := context.WithTimeout(ctx, silentAddressTimeout)
	defer cancel()
	var unverified []*comparison
	for _, q := range c.compareAll(home) {
		select {
		case <-q.done:
		case <-lag.Done():
		}
		if q.isServing() {
			<-q.done
			if !answered(q.err) {
				return q.err
			}
		}
		if !c.membership.isVerified(q.member) {
			unverified = append(unverified, q)
		}
	}
	if len(unverified) > 0 && c.membership.conflict() == nil {
		if err := c.refuseStandalone(ctx, home, unverified); err != nil {
			return err
		}
	}
	c.membership.record(home.member, nil)
	return nil
}

// refuseStandalone fails if home is the only member of its cluster and a comparison is inconclusive, because the
// other address then cannot be a member that is down.
func (c *cluster) refuseStandalone(ctx context.Context, home *link, unverified []*comparison) error {
	list, err := home.listMembers(home.withToken(ctx))
	if err != nil {
		return translate(ctx, err)
	}
	if len(list.Members) != 1 || isProxy(list) {
		return nil
	}
	for _, q := range unverified {
		<-q.done
		if q.err != nil && c.membership.conflict() == nil {
			return &standaloneError{home.addr, q.addr, q.err}
		}
	}
	return nil
}

func (l *link) listMembers(ctx context.Context) (*pb.MemberListResponse, error) {
	return pb.NewClusterClient(l.conn.ClientConn).MemberList(ctx, &pb.MemberListRequest{})
}
