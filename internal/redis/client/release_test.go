package client

import (
	"testing"
	"time"
)

func TestInAClusterAReleaseSitsOutAFailover(t *testing.T) {
	for name, tt := range map[string]struct {
		connectWait, down time.Duration
		want              Ending
	}{
		"a failover":              {time.Minute, 3 * time.Second, 0},
		"longer than ConnectWait": {2 * time.Second, 3 * time.Second, EndingUnconfirmed},
		"longer than the lease":   {time.Minute, 10 * time.Second, EndingUnconfirmed},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 0)
			r.cfg.InCluster = true
			r.cfg.ConnectWait = tt.connectWait
			a := r.hold("a", 0)
			r.Do(r.now, a, EventRelease)
			r.HandleFailure(r.now, r.take(0, "release"), &Fault{Kind: FaultDown}, false)
			r.pass(tt.down)
			r.greet(0)
			r.land(r.take(0, "release"))
			if a.phase != phaseDone || a.Ending() != tt.want {
				t.Errorf("phase %d, ending %d, want ending %d", a.phase, a.Ending(), tt.want)
			}
		})
	}
}
