package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/memnode"
)

const keyOfX = "redlock:{x}"

// onTwo takes a lease that the third node has refused, as it does when a rival tries at the same time.
func (s *street) onTwo(b *Backend, r backend.Request) backend.Lease {
	s.ms[2].Set(keyOfX, "a rival", time.Second)
	defer s.ms[2].Delete(keyOfX)
	defer synctest.Wait()
	return s.take(b, r)
}

// Faults: F85.
func TestALeaseOnABareQuorumOutlivesOneOfItsNodes(t *testing.T) {
	for name, fault := range map[string]func(n *memnode.Node){
		"down":            func(n *memnode.Node) { n.Down(true) },
		"frozen":          (*memnode.Node).Freeze,
		"flushed":         (*memnode.Node).Wipe,
		"restarted empty": func(n *memnode.Node) { n.Restart(false) },
		"restored": func(n *memnode.Node) {
			n.Delete(keyOfX)
			n.Restart(true)
		},
	} {
		for _, r := range []backend.Request{ofTenSeconds, shared("x")} {
			for _, hold := range []time.Duration{0, time.Minute} {
				synctest.Test(t, func(t *testing.T) {
					s := newStreet(t, 3)
					l := s.onTwo(s.open(nil), r)
					s.ms[0].Delay(time.Millisecond) // the struck node answers first
					fault(s.ms[1])
					defer s.ms[1].Thaw()
					time.Sleep(hold)
					if err := l.Release(t.Context()); err != nil {
						t.Errorf("%s, %v, held for %v: %v", name, r.Mode, hold, err)
					}
				})
			}
		}
	}
}

func TestAHandleSpreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		handle, err := s.onTwo(s.open(nil), ofTenSeconds).Handle()
		if err != nil {
			t.Fatal(err)
		}
		s.ms[1].Down(true)
		if _, err := s.open(nil).Resume(t.Context(), handle, ofTenSeconds); err != nil {
			t.Error(err)
		}
	})
}
