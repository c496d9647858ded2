package etcd

import (
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
)

// The hold's lease lasts far beyond its end, as it does once a new leader has given it its full time again.
func TestAHoldUntilADateEndsAlthoughItsLeaseLasts(t *testing.T) {
	name, s := fresh(t), shared.store(t)
	lk := lockerOf(t, s)
	c := s.newClaim(backend.Request{Name: name, TTL: lasting}, func() {})
	must(c.Try(bounded(t)))
	wantErr(t, s.ensureLease(bounded(t), &c.keeping, time.Hour), nil)
	c.keeping.granted = 0 // or its writer would delete it as a short hold

	end := time.Now().Add(300 * time.Millisecond)
	wantErr(t, c.KeepUntil(bounded(t), end), nil)
	wantErr(t, c.Drop(bounded(t)), nil)
	if st := must(lk.Inspect(bounded(t), name)); !st.Kept || st.Remaining > time.Second {
		t.Errorf("%+v", st)
	}
	must(lk.Acquire(bounded(t), name, &redlock.AcquireOptions{TTL: MinTTL}))
	if early := time.Until(end); early > 0 {
		t.Errorf("the name was free %v early", early)
	}
}
