package hold

import (
	"testing"
	"time"

	"example.com/redlock"
)

// A store that keeps no names is asked all the same, so that it refuses.
func TestMinHoldIsNeverIgnored(t *testing.T) {
	t.Parallel()
	if got := InStore(time.Minute, redlock.Exclusive, false, redlock.Limits{}); got != time.Minute {
		t.Errorf("asked for %v", got)
	}
}

func TestARefusedCallerDoesNotEndTheWaitForAHold(t *testing.T) {
	kept, rival := redlock.Status{Held: true, Kept: true, Token: 5}, redlock.Status{Held: true, Token: 6}
	for _, c := range []struct {
		before, now redlock.Status
		gone        bool
	}{
		{kept, kept, false}, {kept, rival, false}, {kept, redlock.Status{Partial: true, Token: 6}, false},
		{rival, redlock.Status{Held: true, Token: 7}, false}, {rival, rival, true}, {kept, redlock.Status{}, true},
	} {
		if got := holdIsGone(5, c.before, c.now); got != c.gone {
			t.Errorf("%+v, then %+v: gone is %v", c.before, c.now, got)
		}
	}
}
