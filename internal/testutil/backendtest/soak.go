package backendtest

import (
	"testing"
	"time"
)

// The load of Soak.
const (
	soakLeases    = 10_000
	soakCallers   = 2_000
	soakTTL       = 10 * time.Second
	soakRoundTrip = 20 * time.Millisecond
	soakSlack     = 100 * time.Millisecond
)

// Soak tests a store under load. One client, with a round trip of 20 ms, holds 10,000 leases with a
// TTL of 10 s for a minute while 2,000 callers use other locks. No lease may be lost. Soak then makes
// the store unavailable, once by refusing connections and once by dropping all traffic. Each lease
// must be reported as lost within 100 ms of its deadline.
//
// Soak takes a few minutes, and needs Harness.Dial and an otherwise idle machine. Use go test -v to
// see its measurements.
func Soak(t *testing.T, h Harness) {
	t.Helper()
	soak := func(name string, run func(*fixture, remote, *leaseGroup)) {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, h)
			f.timed = true
			b := f.dial(nil)
			b.SetRoundTrip(soakRoundTrip)
			run(f, b, f.holdMany(b, soakLeases, f.within(soakTTL)))
		})
	}
	soak("Crowd", func(f *fixture, b remote, held *leaseGroup) {
		locks, outages := f.crowd(b, soakCallers, time.Minute)
		held.wantNoLoss()
		if locks == 0 || outages > 0 {
			f.Errorf("the callers have had %d locks, and %d calls took a sound service for unavailable", locks, outages)
		}
		begun := time.Now()
		held.release()
		f.Logf("the callers have had %d locks; the leases were released in %v", locks, time.Since(begun).Round(time.Millisecond))
	})
	for name, cut := range map[string]func(remote){
		"Refusing": func(b remote) { b.setDown(true) },
		"Silent":   func(b remote) { b.SetSilent(true) },
	} {
		soak(name, func(f *fixture, b remote, held *leaseGroup) {
			held.wantNoLoss()
			cut(b)
			f.crowd(b, soakCallers, soakTTL)
			f.Logf("the latest loss was told %v after its deadline", held.wantLostInTime(soakSlack).Round(time.Millisecond/10))
		})
	}
}
