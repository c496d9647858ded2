package client

import (
	"slices"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// The node's clock may have jumped too, and live leases then look expired by both.
func TestAClientWhoseClockHasJumpedOnlyLists(t *testing.T) {
	h := newTestHost(t, 0)
	for _, step := range []struct {
		wait, jump time.Duration
		tidies     bool
	}{
		{time.Minute, time.Hour, false}, // before its first lock
		{59 * time.Minute, 0, false},
		{time.Minute, 0, true},
	} {
		h.now = h.now.Add(step.wait)
		h.jumped += step.jump
		h.begin(step.wait.String() + step.jump.String())
		ops := h.wantBatch(0, "acquire").Call.Ops
		if len(ops) < 2 || ops[1].Name != ops[0].Name || slices.ContainsFunc(ops, func(op protocol.Op) bool { return op.Limit > 0 }) != step.tidies {
			t.Errorf("at %v the node gets %+v, want the name listed, and tidying = %v", h.now.Sub(origin), ops, step.tidies)
		}
	}
}
