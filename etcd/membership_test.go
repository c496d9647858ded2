package etcd

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/etcdserver"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
)

// startSingleMember starts a cluster of one member.
func startSingleMember(t *testing.T, args ...string) *etcdserver.Cluster {
	cluster := must(etcdserver.Start(testContext(t), 1, args...))
	t.Cleanup(func() { _ = cluster.Stop() })
	return cluster
}

// proxyOf returns another address of a server.
func proxyOf(t *testing.T, addr string) *faultproxy.Proxy {
	p := must(faultproxy.Start(addr))
	t.Cleanup(func() { _ = p.Close() })
	return p
}

func lockerAt(t *testing.T, addrs ...string) *redlock.Locker {
	return lockerOf(t, storeAt(t, "etcd://"+strings.Join(addrs, ",")))
}

// wantRefused checks that no operation accepts the addresses as one cluster.
func wantRefused(t *testing.T, lk *redlock.Locker, words string) {
	t.Helper()
	_, err := lk.TryAcquire(testContext(t), "refused", nil)
	wantErr(t, err, lockerr.ErrUnfit)
	if !strings.Contains(err.Error(), words) {
		t.Errorf("%q is not in: %v", words, err)
	}
	_, err = lk.Doctor(testContext(t))
	wantErr(t, err, lockerr.ErrUnfit)
	for _, state := range lk.Nodes(testContext(t)) {
		if state.Err == nil {
			t.Errorf("%s is said to be well", state.Node)
		}
	}
}

// Faults: F102.
func TestIndependentServersAreRefused(t *testing.T) {
	inParallel(t)
	// Equal peer URLs give equal ids. The peer URL of a single member is never dialled.
	peer := "http://" + proxyOf(t, shared.Addrs()[0]).Addr()
	twin := []string{"--name=twin", "--initial-advertise-peer-urls=" + peer, "--initial-cluster=twin=" + peer}
	one, other := startSingleMember(t, twin...).Addrs()[0], startSingleMember(t, twin...).Addrs()[0]

	t.Run("EqualIDs", func(t *testing.T) {
		s := storeAt(t, "etcd://"+one+","+other)
		wantRefused(t, lockerOf(t, s), "name only the members of one")
		if a, b := s.members[0].clusterID.Load(), s.members[1].clusterID.Load(); a != b || a == 0 {
			t.Errorf("the twins have the ids %x and %x", a, b)
		}
	})
	t.Run("OtherIDs", func(t *testing.T) {
		testaid.Nightly(t, "the other server must answer within silentAddressTimeout")
		lk := lockerAt(t, append(shared.Addrs(), one)...)
		trial.Once(t, func() error {
			return trial.Timed(silentAddressTimeout/2, func() error {
				if _, err := lk.Doctor(testContext(t)); !errors.Is(err, lockerr.ErrMismatch) {
					return fmt.Errorf("Doctor returned %v, want ErrMismatch", err)
				}
				return nil
			})
		})
		wantRefused(t, lk, "not members of one")
	})
	t.Run("OneIsDown", func(t *testing.T) {
		down := proxyOf(t, other)
		wantErr(t, down.Refuse(true), nil)
		wantRefused(t, lockerAt(t, down.Addr(), one), "the only member")
	})
	t.Run("TwoAddressesOfOne", func(t *testing.T) {
		a, b := proxyOf(t, one), proxyOf(t, one)
		held := acquire(t, lockerAt(t, a.Addr(), b.Addr()), "alias")
		for _, p := range []*faultproxy.Proxy{a, b} {
			wantErr(t, p.Refuse(true), nil)
			p.Cut()
			await.True(t, testTimeout, "the holder finds the other address", func() bool { return held.Extend(testContext(t)) == nil })
			wantErr(t, p.Refuse(false), nil)
		}
	})
	t.Run("OneAnswersLater", func(t *testing.T) {
		late := proxyOf(t, one)
		late.SetMode(faultproxy.ToServer, faultproxy.Hold)
		lk := lockerAt(t, append(shared.Addrs(), late.Addr())...)
		held := acquire(t, lk, t.Name())
		late.SetMode(faultproxy.ToServer, faultproxy.Pass)
		await.True(t, testTimeout, "the lease is not renewed", func() bool { return errors.Is(held.Extend(testContext(t)), lockerr.ErrUnfit) })
		wantErr(t, late.Refuse(true), nil)
		late.Cut()
		wantRefused(t, lk, "not members of one")
		release(t, held)
		shared.awaitKeys(t, t.Name(), 0)
	})
}
