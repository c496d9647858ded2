package client

import (
	"testing"
	"time"
)

func TestCloseEndsTheRetriesOfARestore(t *testing.T) {
	h := newTestHost(t, 0)
	a := h.hold("a", 0)
	h.Do(h.now, a, EventReconnected)
	h.HandleFailure(h.now, h.wantBatch(0, "extend"), &Fault{Kind: FaultDown}, true)
	h.Close(h.now)
	h.Shutdown(h.now)
	h.advance(time.Second)
	if early := a.ValidUntil().Sub(h.Due()); early != 0 {
		t.Errorf("a timer is due %v before the lease expires", early)
	}
}
