package quorum

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/memnode"
)

// A check that could not be made needs a finding, or it would seem to have passed.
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

func TestDoctorSamplesALargeDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memnode.New("a")
		b, err := New([]Node{m.Client()}, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close(t.Context())
		b.Init(t.Context(), backend.InitOptions{})
		m.Delay(20 * time.Millisecond)
		for _, c := range []struct {
			keys int
			ttl  time.Duration
			want backend.Severity
		}{{500, time.Hour, backend.SeverityOK}, {10_000, time.Hour, backend.SeverityHint}, {10_000, 0, backend.SeverityWarning}} {
			for i := range c.keys {
				m.Set(fmt.Sprintf("redlock:{%d}", i), "value", c.ttl)
			}
			began := time.Now()
			findings, err := b.Doctor(t.Context())
			if f, took := findingOf(findings, "leases"), time.Since(began); f.Severity != c.want || took > 3*time.Second || err != nil {
				t.Errorf("%+v: after %v: %+v, %v", c, took, f, err)
			}
		}
	})
}
