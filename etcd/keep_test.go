package etcd

import (
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/contract"
)

// The hold's lease lasts far beyond its end, as it does once a new leader has given it its full time again.
func TestAHoldUntilADateEndsAlthoughItsLeaseLasts(t *testing.T) {
	name, s := parallelLockName(t), shared.store(t)
	lk := lockerOf(t, s)
	c := s.newClaim(contract.Request{Name: name, TTL: longTTL}, func() {})
	must(c.Try(testContext(t)))
	wantErr(t, s.ensureLease(testContext(t), &c.holdLease, time.Hour), nil)
	c.holdLease.granted = 0 // or its writer would delete it as a short hold

	const hold = 5 * time.Second // Inspect must come before its end
	end := time.Now().Add(hold)
	wantErr(t, c.KeepUntil(testContext(t), end), nil)
	wantErr(t, c.Drop(testContext(t)), nil)
	if st := must(lk.Inspect(testContext(t), name)); !st.Kept || st.Remaining > hold+time.Second {
		t.Errorf("Inspect returned %+v, want a kept lock with at most %v remaining", st, hold+time.Second)
	}
	must(lk.Acquire(testContext(t), name, &redlock.AcquireOptions{TTL: MinTTL}))
	if early := time.Until(end); early > 0 {
		t.Errorf("the name was free %v early", early)
	}
}
