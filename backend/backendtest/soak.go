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

// Soak has one client, 20 ms away, hold 10,000 leases of 10 s beside 2,000 callers for a minute.
// None may be lost. Then the service is gone, once refusing and once silent, and each loss must be
// told within 100 ms of its deadline.
//
// Soak needs Harness.Dial, a few minutes, and a machine that does nothing else. go test -v shows the figures.
func Soak(t *testing.T, h Harness) {
	t.Helper()
	soak := func(name string, run func(*fixture, remote, *leaseGroup)) {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, h)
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
