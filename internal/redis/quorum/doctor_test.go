package quorum

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
)

// A check that could not be made needs a finding, or it would seem to have passed.
func TestDoctorNamesWhatItCouldNotExamine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, err := New([]Node{memnode.New("a").Client().On(memnode.Examine, refuse(context.DeadlineExceeded))}, nil)
		if err != nil {
			t.Fatal(err)
		}
		b.Init(t.Context(), backend.InitOptions{Force: true})
		findings, err := b.Doctor(t.Context())
		if f := findingOf(findings, "reachable"); f.Severity != backend.SeverityWarning || err != nil {
			t.Errorf("got %+v, %v, want a warning and no error", f, err)
		}
		_ = b.Close(t.Context())
	})
}

// The node answers hellos, so no other check fails. A key without a TTL may be on that node alone.
func TestDoctorNamesTheNodeWhoseKeysItCouldNotRead(t *testing.T) {
	for _, healthy := range [][]string{nil, {"b", "c"}} {
		synctest.Test(t, func(t *testing.T) {
			nodes := []Node{memnode.New("a").Client().On(memnode.Scan, refuse(context.DeadlineExceeded))}
			for _, name := range healthy {
				nodes = append(nodes, memnode.New(name).Client())
			}
			b, err := New(nodes, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer b.Close(t.Context())
			b.Init(t.Context(), backend.InitOptions{Force: true})
			findings, err := b.Doctor(t.Context())
			const want = "the search for keys without a TTL did not finish on a"
			if f := findingOf(findings, "leases"); f.Severity != backend.SeverityHint || f.Text != want || err != nil {
				t.Errorf("beside %q: got %+v, %v, want the hint %q and no error", healthy, f, err, want)
			}
		})
	}
}

// Another check reports the frozen node, so this one needs no hint.
func TestDoctorVouchesOnlyForTheKeysThatItHasRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		defer b.Close(t.Context())
		ms[0].Freeze()
		defer ms[0].Thaw()
		findings, err := b.Doctor(t.Context())
		const want = "every key that could be read has a TTL"
		if f := findingOf(findings, "leases"); f.Severity != backend.SeverityOK || f.Text != want || err != nil {
			t.Errorf("got %+v, %v, want %q and no error", f, err, want)
		}
	})
}

// Examining a node takes many round trips, so Doctor allows a distant or busy node more time than for a hello. A
// node that does not answer hellos gets no extra time.
func TestDoctorWaitsForTheExamOfANodeThatAnswersHellos(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memnode.New("a")
		b, err := New([]Node{m.Client().On(memnode.Examine, delayReply(5*time.Second))}, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close(t.Context())
		b.Init(t.Context(), backend.InitOptions{Force: true})
		findings, err := b.Doctor(t.Context())
		if f := findingOf(findings, "reachable"); f.Severity != backend.SeverityOK || err != nil {
			t.Errorf("got %+v, %v, want SeverityOK and no error", f, err)
		}
		m.Freeze()
		defer m.Thaw()
		began := time.Now()
		_, err = b.Doctor(t.Context())
		if took := time.Since(began); took != 5*time.Second || err == nil { // two read-only hellos time out, a second apart
			t.Errorf("on a frozen node Doctor took %v and returned %v, want an error after 5s", took, err)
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
		b.Init(t.Context(), backend.InitOptions{Force: true})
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
				t.Errorf("%+v: Doctor took %v and returned %+v, %v, want severity %v within 3s", c, took, f, err, c.want)
			}
		}
	})
}
