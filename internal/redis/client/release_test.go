package client

import (
	"testing"
	"time"
)

func TestInAClusterAReleaseWaitsOutAFailover(t *testing.T) {
	for name, tt := range map[string]struct {
		connectWait, down time.Duration
		want              Ending
	}{
		"a failover":              {time.Minute, 3 * time.Second, 0},
		"longer than ConnectWait": {2 * time.Second, 3 * time.Second, EndingUnconfirmed},
		"longer than the lease":   {time.Minute, 10 * time.Second, EndingUnconfirmed},
	} {
		t.Run(name, func(t *testing.T) {
			h := newTestHost(t, 0)
			h.cfg.InCluster = true
			h.cfg.ConnectWait = tt.connectWait
			a := h.hold("a", 0)
			h.Do(h.now, a, EventRelease)
			h.HandleFailure(h.now, h.wantBatch(0, "release"), &Fault{Kind: FaultDown}, false)
			h.advance(tt.down)
			h.admit(0)
			h.answer(h.wantBatch(0, "release"))
			if a.phase != phaseDone || a.Ending() != tt.want {
				t.Errorf("phase %d, ending %d, want ending %d", a.phase, a.Ending(), tt.want)
			}
		})
	}
}
