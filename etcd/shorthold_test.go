package etcd

import (
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/backend"
)

// The lease is renewed behind the Locker's back, so only a delete can free the name.
func TestAShortHoldEndsBeforeItsLease(t *testing.T) {
	const hold = 500 * time.Millisecond
	for _, closes := range []bool{false, true} {
		t.Run(map[bool]string{false: "open", true: "closed at once"}[closes], func(t *testing.T) {
			name, s := fresh(t), shared.store(t)
			lk := lockerOf(t, s)
			c := s.newClaim(backend.Request{Name: name, TTL: lasting}, func() {})
			must(c.Try(bounded(t)))
			wantErr(t, s.ensureLease(bounded(t), &c.keeping, hold), nil)
			must(shared.client.KeepAlive(bounded(t), clientv3.LeaseID(c.keeping.id)))

			start := time.Now()
			wantErr(t, c.Keep(bounded(t), hold), nil)
			wantErr(t, c.Drop(bounded(t)), nil)
			if closes {
				wantErr(t, lk.Close(bounded(t)), nil)
			}
			shared.awaitKeys(t, name, 0)
			if took := time.Since(start); took < hold {
				t.Errorf("the name was free after %v, want %v at least", took, hold)
			}
		})
	}
}
