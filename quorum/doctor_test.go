package quorum

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/memnode"
)

// Checks that were not made had no finding, as if all were well.
func TestDoctorNamesWhatItCouldNotExamine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, err := New([]Node{memnode.New("a").Client().On(memnode.Examine, refuse(context.DeadlineExceeded))}, nil)
		if err != nil {
			t.Fatal(err)
		}
		b.Init(t.Context(), backend.InitOptions{})
		findings, err := b.Doctor(t.Context())
		if f := findingOf(findings, "reachable"); f.Severity != backend.SeverityWarning || err != nil {
			t.Errorf("%+v, %v", f, err)
		}
		_ = b.Close(t.Context())
	})
}

// An exam takes many round trips, so a node that is far away or busy gets more time than for a
// hello. A node that hangs does not.
func TestDoctorWaitsForTheExamOfANodeThatAnswersHellos(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memnode.New("a")
		b, err := New([]Node{m.Client().On(memnode.Examine, delayReply(5*time.Second))}, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close(t.Context())
		b.Init(t.Context(), backend.InitOptions{})
		findings, err := b.Doctor(t.Context())
		if f := findingOf(findings, "reachable"); f.Severity != backend.SeverityOK || err != nil {
			t.Errorf("%+v, %v", f, err)
		}
		m.Freeze()
		defer m.Thaw()
		began := time.Now()
		_, err = b.Doctor(t.Context())
		if took := time.Since(began); took != 5*time.Second || err == nil { // two looks, a second apart
			t.Errorf("of a frozen node after %v: %v", took, err)
		}
	})
}
