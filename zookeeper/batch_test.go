package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
)

func numbered(i int) contract.Request {
	return contract.Request{Name: fmt.Sprint("job/", i), TTL: lasting, NoRenew: true}
}

// onAll runs do for all leases at once, and returns the errors in their order.
func (s *setup) onAll(leases []contract.Lease, do func(contract.Lease, context.Context) error) []error {
	errs := make([]error, len(leases))
	var all sync.WaitGroup
	for i, l := range leases {
		all.Go(func() { errs[i] = do(l, s.ctx) })
	}
	all.Wait()
	return errs
}

func TestRenewalsShareRequests(t *testing.T) {
	testaid.Nightly(t, "a caller that is 100 ms late misses its batch")
	s := parallelSetup(t)
	server := s.start(zkserver.Config{}).Members[0]
	received := func() (n int) {
		await.True(t, testTimeout, "the server tells its count", func() bool {
			count := regexp.MustCompile(`Received: (\d+)`).FindStringSubmatch(server.Ask("srvr"))
			if count != nil {
				n, _ = strconv.Atoi(count[1])
			}
			return count != nil
		})
		return n
	}
	proxy := s.proxy(server.Addr())
	leases := s.holdAll(s.open("zk://"+proxy.Addr(), redlock.Options{}), 300, numbered)
	renewAll := func() error { return errors.Join(s.onAll(leases, contract.Lease.Extend)...) }
	await.Success(t, testTimeout, lockerr.ErrNoQuorum, renewAll) // the first round sets the watches
	const delay = 100 * time.Millisecond
	proxy.SetDelay(faultproxy.ToServer, delay)
	trial.Run(t, func() error {
		before := received()
		return trial.Timed(delay, func() error { // a caller that is later than this misses its batch
			if err := renewAll(); err != nil {
				return err
			}
			if n := received() - before; n >= len(leases)/10 {
				return fmt.Errorf("%d renewals took %d requests", len(leases), n)
			}
			return nil
		})
	})
}

// Faults: F105.
func TestALostLeaseDoesNotFailItsBatch(t *testing.T) {
	t.Parallel()
	for name, do := range map[string]func(contract.Lease, context.Context) error{"renewals": contract.Lease.Extend, "releases": contract.Lease.Release} {
		t.Run(name, func(t *testing.T) {
			s := parallelSetup(t)
			c, proxy := s.proxied()
			leases := s.holdAll(c, 40, numbered)
			s.onAll(leases, contract.Lease.Extend)
			for i := 0; i < len(leases); i += 4 {
				s.want(c.Break(s.ctx, numbered(i).Name, true), nil)
			}
			proxy.SetDelay(faultproxy.ToServer, 100*time.Millisecond)
			for i, err := range s.onAll(leases, do) {
				if errors.Is(err, lockerr.ErrLost) != (i%4 == 0) || err != nil && i%4 != 0 {
					t.Errorf("lease %d: %v", i, err)
				}
			}
		})
	}
}

func TestHolderWatchesAgainAfterAReconnect(t *testing.T) {
	s := parallelSetup(t)
	c, proxy := s.proxied()
	holder := s.hold(c, contract.Request{Name: "job", TTL: lasting, NoRenew: true})
	node := s.entries(c, 1)[0]
	s.want(holder.Extend(s.ctx), nil)
	proxy.Cut()
	await.True(t, testTimeout, "the watch has ended", func() bool { return !isWatched(node) })
	await.True(t, testTimeout, "the lease is renewed", func() bool { return holder.Extend(s.ctx) == nil })
	s.watched(node)
}
