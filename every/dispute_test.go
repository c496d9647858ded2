package every_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/every"
	"example.com/redlock/locktest"
)

// A host cannot tell whose clock is wrong, and so to which period the hold belongs. It neither repeats the job nor skips it silently.
func TestADisputedHoldIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		wantRun(t, lk, true)
		time.Sleep(time.Second)
		service.Nodes[0].ShiftClock(time.Hour)
		ran, err := every.Do(t.Context(), service.Open(t, nil), "x", time.Minute, nil, succeed)
		if overdue, ok := errors.AsType[*every.OverdueError](err); ran || !ok || !overdue.Disputed || !strings.Contains(err.Error(), "check the clocks") {
			t.Errorf("Do = %v, %v; want a disputed OverdueError", ran, err)
		}
		time.Sleep(time.Minute)
		wantRun(t, service.Open(t, nil), true)
	})
}
