package client

import (
	"testing"
	"time"
)

// testClocks simulates the clocks of several nodes, and the clock record that each node stores.
type testClocks struct {
	off         []time.Duration // each clock's offset from the true time
	records     []ClockRecord
	uncertainty time.Duration // of each reading
}

func newTestClocks(off ...time.Duration) *testClocks {
	return &testClocks{off: off, records: make([]ClockRecord, len(off)), uncertainty: 2 * time.Millisecond}
}

const (
	testClockWindow = 30 * time.Second
	testDriftRate   = 0.01
)

// compare runs CompareClocks on the nodes that are not down, for a client whose own clock is behind by
// lag, and stores the new records. It returns one character for each node: s for suspect, r for a new
// record, d for down, and a dot otherwise.
func (h *testClocks) compare(at, lag time.Duration, down ...int) string {
	now := Instant(1).Add(at - lag)
	readings := make([]ClockReading, len(h.off))
	for i, off := range h.off {
		readings[i] = ReadClock(now.Add(-h.uncertainty), now, clockAt(Instant(1).Add(at-h.uncertainty/2), off))
		readings[i].Record = h.records[i]
	}
	for _, i := range down {
		readings[i] = ClockReading{}
	}
	result := ""
	for i, v := range CompareClocks(now, readings, Majority(len(h.off)), testClockWindow, testDriftRate) {
		switch {
		case readings[i].At == 0:
			result += "d"
		case v.Suspect:
			result += "s"
		case v.Record.At != 0:
			result += "r"
			h.records[i] = ParseClockRecord(v.Record.String())
		default:
			result += "."
		}
	}
	return result
}

func TestCompareClocks(t *testing.T) {
	const m = time.Minute
	type step struct {
		at   time.Duration
		do   func(*testClocks)
		down []int
		want string
	}
	jump := func(by time.Duration, nodes ...int) func(*testClocks) {
		return func(h *testClocks) {
			for _, i := range nodes {
				h.off[i] += by
			}
		}
	}
	forget := func(nodes ...int) func(*testClocks) {
		return func(h *testClocks) {
			for _, i := range nodes {
				h.records[i] = ClockRecord{}
			}
		}
	}
	for name, test := range map[string]struct {
		off   []time.Duration
		steps []step
	}{
		"one jumps": {[]time.Duration{0, 0, 0, 0, 0}, []step{
			{want: "rrrrr"}, {at: time.Second, want: "....."},
			{at: 2 * time.Second, do: jump(m, 2), want: "..s.."},
			{at: 3 * time.Second, down: []int{0, 1}, want: "dds.."},
		}},
		"one goes back, and returns": {[]time.Duration{0, 0, 0}, []step{
			{want: "rrr"}, {at: time.Second, do: jump(-m, 0), want: "s.."}, {at: 40 * time.Second, want: "srr"},
			{at: 41 * time.Second, do: jump(m, 0), want: "r.."},
		}},
		// The median of the times depends on which minority is down.
		"constant offsets": {[]time.Duration{-5 * m, -m, 0, 3 * m, 10 * m}, []step{
			{want: "rrrrr"},
			{at: 1 * time.Second, down: []int{0, 1}, want: "dd..."}, {at: 2 * time.Second, down: []int{3, 4}, want: "...dd"},
			{at: 31 * time.Second, down: []int{0, 1}, want: "ddrrr"}, {at: 62 * time.Second, down: []int{3, 4}, want: "rrrdd"},
			{at: 63 * time.Second, do: jump(m, 4), want: "...rs"},
		}},
		"two that disagree": {[]time.Duration{0, 0, 0}, []step{
			{want: "rrr"}, {at: time.Second, do: jump(m, 1), down: []int{2}, want: "ssd"},
		}},
		"two of four": {[]time.Duration{0, 0, 0, 0}, []step{
			{want: "rrrr"}, {at: time.Second, do: jump(m, 1, 3), want: "ssss"},
		}},
		"a majority outvotes": {[]time.Duration{0, 0, 0}, []step{
			{want: "rrr"}, {at: time.Second, do: jump(m, 0, 1), want: "rrs"}, // the records now appear to be a minute older
		}},
		"all jump together": {[]time.Duration{0, 0, 0}, []step{
			{want: "rrr"}, {at: time.Second, do: jump(m, 0, 1, 2), want: "rrr"}, // likewise
		}},
		// Records that are dated in the future are replaced immediately.
		"all go back": {[]time.Duration{0, 0, 0}, []step{
			{want: "rrr"}, {at: time.Second, do: jump(-60*m, 0, 1, 2), want: "rrr"}, {at: 2 * time.Second, want: "..."},
			{at: 33 * time.Second, want: "rrr"},
		}},
		"fewer than a quorum": {[]time.Duration{0, 0, 0, 0, 0}, []step{
			{down: []int{0, 1, 2}, want: "ddd.."}, {want: "rrrrr"},
			{at: time.Second, do: jump(m, 4), down: []int{0, 1, 2}, want: "ddd.."},
		}},
		"one record": {[]time.Duration{0, 0, 0}, []step{
			{want: "rrr"}, {at: time.Second, do: forget(0, 1), want: "rr."},
			{at: 2 * time.Second, do: forget(0, 1), down: []int{1}, want: "rd."},
			{at: 3 * time.Second, do: jump(m, 1), want: ".r."}, // without a record, the jump goes unnoticed
		}},
		"a single node": {[]time.Duration{0}, []step{
			{want: "r"}, {at: time.Second, do: jump(m, 0), want: "r"}, // the record merely appears to be old
			{at: 2 * time.Second, do: jump(-m, 0), want: "r"}, {at: 3 * time.Second, want: "."},
		}},
		// A small jump is tolerated, and becomes part of the next record.
		"small steps": {[]time.Duration{0, 0, 0}, []step{
			{want: "rrr"}, {at: time.Second, do: jump(240*time.Millisecond, 0), want: "..."},
			{at: 31 * time.Second, want: "rrr"}, {at: 32 * time.Second, do: jump(240*time.Millisecond, 0), want: "..."},
			{at: 33 * time.Second, do: jump(80*time.Millisecond, 0), want: "s.."},
		}},
		// The allowance for drift is the same as in ClockWatch.
		"long unused": {[]time.Duration{0, 0, 0}, []step{
			{want: "rrr"}, {at: 24 * time.Hour, do: jump(40*time.Second, 0), want: "rrr"},
			{at: 48 * time.Hour, do: jump(m, 0), want: "srr"},
		}},
	} {
		for _, lag := range []time.Duration{0, -time.Hour, 20 * 365 * 24 * time.Hour} {
			h := newTestClocks(test.off...)
			for i, s := range test.steps {
				if s.do != nil {
					s.do(h)
				}
				if got := h.compare(s.at, lag, s.down...); got != s.want {
					t.Errorf("%s, own clock %v behind, step %d: got %s, want %s", name, lag, i+1, got, s.want)
				}
			}
		}
	}
}

// A clock that runs at the wrong rate is detected, because a recent record is not replaced.
func TestCompareClocksAtAnotherRate(t *testing.T) {
	for _, rate := range []float64{0.08, -1, 0.03} {
		h := newTestClocks(0, 0, 0)
		found := time.Duration(0)
		for at := time.Duration(0); at < time.Minute && found == 0; at += 100 * time.Millisecond {
			h.off[1] = time.Duration(rate * float64(at))
			if h.compare(at, 0)[1] == 's' {
				found = at
			}
		}
		if want := time.Duration(float64(clockStep+h.uncertainty) / (max(rate, -rate) - 2*testDriftRate)); found == 0 || found > want+time.Second {
			t.Errorf("rate %v: found after %v, want about %v", rate, found, want)
		}
	}
}

// A record from an imprecise reading is soon replaced by a better one, whereas a precise record is kept.
func TestCompareClocksWithImpreciseReadings(t *testing.T) {
	h := newTestClocks(0, 0, 0)
	for uncertainty, want := range map[time.Duration]string{260 * time.Millisecond: "...", time.Hour: "..."} {
		if h.uncertainty = uncertainty; h.compare(0, 0) != want {
			t.Errorf("a reading with an uncertainty of %v was recorded", uncertainty)
		}
	}
	h.uncertainty = 240 * time.Millisecond
	if got := h.compare(0, 0); got != "rrr" {
		t.Errorf("with an uncertainty of %v, compare returned %q, want \"rrr\"", h.uncertainty, got)
	}
	h.off[0] = 600 * time.Millisecond
	if got := h.compare(time.Second, 0); got != "..." {
		t.Errorf("within the uncertainty: %s", got)
	}
	h.off[0] = 0
	h.uncertainty = time.Millisecond
	for i, want := range []string{"rrr", "..."} {
		if got := h.compare(2*time.Second, 0); got != want {
			t.Errorf("%d: %s, want %s", i, got, want)
		}
	}
	h.uncertainty = 200 * time.Millisecond
	for at, want := range map[time.Duration]string{40 * time.Second: "...", 63 * time.Second: "rrr"} {
		c := &testClocks{h.off, append([]ClockRecord(nil), h.records...), h.uncertainty}
		if got := c.compare(at, 0); got != want {
			t.Errorf("after %v: %s, want %s", at, got, want)
		}
	}
}

func TestClockRecordText(t *testing.T) {
	r := ClockRecord{-5 * time.Second, 7 * time.Microsecond, 1_785_000_000 * time.Second}
	if got := r.String(); got != "-5000000 7 1785000000000000" || ParseClockRecord(got) != r {
		t.Errorf("%q is read as %+v", got, ParseClockRecord(got))
	}
	for _, text := range []string{
		"", "x", "1 2", "2 1 5", "1 2 3 4", "1 2 3x", " 1 2 3", "1  2 3", "01 2 3", "1 2 99999999999999999999", "1 2 9223372036854775807",
	} {
		if got := ParseClockRecord(text); got != (ClockRecord{}) {
			t.Errorf("%q is read as %+v", text, got)
		}
	}
}
