package etcd

import (
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/internal/shared/contract"
)

// The lease is renewed behind the Locker's back, so only a delete can free the name.
func TestAShortHoldEndsBeforeItsLease(t *testing.T) {
	const hold = 500 * time.Millisecond
	for _, closes := range []bool{false, true} {
		t.Run(map[bool]string{false: "open", true: "closed at once"}[closes], func(t *testing.T) {
			name, s := parallelLockName(t), shared.store(t)
			lk := lockerOf(t, s)
			c := s.newClaim(contract.Request{Name: name, TTL: longTTL}, func() {})
			must(c.Try(testContext(t)))
			wantErr(t, s.ensureLease(testContext(t), &c.holdLease, hold), nil)
			must(shared.client.KeepAlive(testContext(t), clientv3.LeaseID(c.holdLease.id)))

			start := time.Now()
			wantErr(t, c.Keep(testContext(t), hold), nil)
			wantErr(t, c.Drop(testContext(t)), nil)
			if closes {
				wantErr(t, lk.Close(testContext(t)), nil)
			}
			shared.awaitKeys(t, name, 0)
			if took := time.Since(start); took < hold {
				t.Errorf("the name was free after %v, want %v at least", took, hold)
			}
		})
	}
}
