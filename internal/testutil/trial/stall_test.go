package trial

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/testutil/testaid"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	m.Run()
}

// Under a fake clock no timer is late, however long the step takes.
func TestASlowStepIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := Timed(time.Millisecond, func() error {
			time.Sleep(time.Minute)
			return errBug
		})
		if !errors.Is(err, errBug) || isInconclusive(err) {
			t.Errorf("got %v, want the step's error without an excuse", err)
		}
	})
}

func TestAStallExcusesOnlyFailuresThatItExplains(t *testing.T) {
	const slack = time.Second
	if err := judge(nil, slack, slack); err != nil {
		t.Errorf("a pass during a stall: %v", err)
	}
	if err := judge(errBug, slack-time.Millisecond, slack); err == nil || isInconclusive(err) {
		t.Errorf("a failure during a short stall: %v", err)
	}
	if err := judge(errBug, slack, slack); !isInconclusive(err) {
		t.Errorf("a failure during a long stall: %v", err)
	}
	if err := judge(Missed("the pause had ended"), 0, slack); !isInconclusive(err) {
		t.Errorf("a missed fault without a stall: %v", err)
	}
}
