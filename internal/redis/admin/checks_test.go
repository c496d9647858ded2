package admin

import (
	"context"
	"strings"
	"testing"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// These tests cover states that real servers cannot produce on demand. The rest is in
// test/integration.

// probeAt returns a probe with the given send and receive times, for which the node's clock read
// clock.
func probeAt(sent, received, clock time.Duration) probe {
	return probe{
		sent: monotime.Instant(sent), received: monotime.Instant(received),
		reply: protocol.HelloReply{Time: clock.Microseconds(), Role: "master"},
	}
}

func TestClockCheckAllowsForRoundTrips(t *testing.T) {
	const ms = time.Millisecond
	for _, test := range []struct {
		first, last probe
		says        string
	}{
		{probeAt(0, ms, 5000*ms), probeAt(1000*ms, 1001*ms, 6000*ms), ""},
		{probeAt(0, ms, 5000*ms), probeAt(1000*ms, 1001*ms, 5000*ms), "has stopped"},
		{probeAt(0, ms, 5000*ms), probeAt(1000*ms, 1001*ms, 4999*ms), "went back"},
		{probeAt(0, ms, 5000*ms), probeAt(1000*ms, 1001*ms, 6020*ms), "fast, by at least 1.9 %"},
		{probeAt(0, ms, 5000*ms), probeAt(1000*ms, 1001*ms, 5980*ms), "slow, by at least 1.9 %"},
		// The round trips are long enough to explain the difference.
		{probeAt(0, 50*ms, 5000*ms), probeAt(1000*ms, 1001*ms, 5980*ms), ""},
		{probeAt(0, ms, 5000*ms), probeAt(1000*ms, 1050*ms, 6020*ms), ""},
	} {
		v := checkClock(nil, &nodeFacts{first: test.first, last: test.last})
		if (v.Severity == backend.SeverityOK) != (test.says == "") || !strings.Contains(v.Text, test.says) {
			t.Errorf("%+v, want %q", v, test.says)
		}
	}
}

func TestTimeIsComparedWithTheMedian(t *testing.T) {
	const ms = time.Millisecond
	f := &facts{Operator: &Operator{Roster: &membership.Roster{Clocks: func() monotime.Clocks { return monotime.Clocks{} }}}}
	for _, clock := range []time.Duration{1000 * ms, 1100 * ms, 5000 * ms, 1300 * ms} {
		l := probeAt(0, 10*ms, clock)
		f.nodes = append(f.nodes, &nodeFacts{first: l, last: l})
	}
	if m, ok := f.medianOffset(); !ok || m != 1195*ms {
		t.Errorf("the median of four is %v", m)
	}
	for i, want := range []backend.Severity{backend.SeverityOK, backend.SeverityOK, backend.SeverityHint, backend.SeverityOK} {
		if v := checkTime(f, f.nodes[i]); v.Severity != want {
			t.Errorf("node %d: %+v, want %s", i, v, want)
		}
	}
	// The probe with the shorter round trip is more accurate.
	n := f.nodes[0]
	n.last = probeAt(1000*ms, 2000*ms, 2900*ms)
	if v := checkTime(f, n); v.Severity != backend.SeverityOK || n.took() != 10*ms {
		t.Errorf("checkTime returned %+v for a round trip of %v, want SeverityOK and 10ms", v, n.took())
	}
}

// An exam that ran out of time is one finding, whichever of its parts was under way.
func TestAnUnfinishedSurveyIsReportedOnce(t *testing.T) {
	n := &nodeFacts{exam: protocol.ExamReply{Unsurveyed: "connection closed"}}
	f := &facts{Operator: &Operator{}, nodes: []*nodeFacts{n}}
	for _, n.examErr = range []error{nil, context.DeadlineExceeded} {
		reachable := checkReachable(f, n).Severity == backend.SeverityWarning
		distinct := checkDistinct(f, n)
		if reachable == (distinct.Severity == backend.SeverityWarning) || distinct.Severity == backend.SeverityOK {
			t.Errorf("exam error %v: a warning of reachable is %v, and distinct is %+v", n.examErr, reachable, distinct)
		}
	}
}

func TestQuarantineSaysWhyAndWhatToDo(t *testing.T) {
	conf := protocol.Conf{Epoch: 1, Protocol: protocol.Version, N: 1, Q: 1, MaxTTL: 30_000}
	guard := protocol.Guard{Incarnation: "r", Nonce: "n", Conf: conf.String()}.String()
	for _, test := range []struct {
		changed, blank, fenced, counterOnly bool
		err                                 error
		left                                time.Duration
		text, remedy                        string
	}{
		{left: 1500 * time.Millisecond, text: "restarted, or its data was replaced; votes in 1.5s", remedy: "wait for the quarantine"},
		{changed: true, left: time.Second, text: "restarted, or its data was replaced; votes in 1s from when the first client uses it", remedy: "wait for the quarantine"},
		{blank: true, left: time.Second, text: "no redlock data: new, or emptied; votes in 1s", remedy: "never held locks, run: redlock init"},
		{counterOnly: true, text: "votes with the next lock", remedy: "counter-only is set"},
		{fenced: true, err: membership.ErrFenced, text: "use the new list of servers", remedy: "#an-interrupted-change"},
	} {
		if test.err == nil {
			test.err = &membership.QuarantinedError{Why: membership.WhyRestarted, Left: test.left}
			if test.blank {
				test.err = &membership.QuarantinedError{Why: membership.WhyBlank, Left: test.left}
			}
		}
		f := &facts{Operator: &Operator{Roster: &membership.Roster{CounterOnly: test.counterOnly}}}
		n := &nodeFacts{blank: test.blank, fenced: test.fenced, quarantined: test.err, left: test.left}
		n.last.reply = protocol.HelloReply{Role: "master", Guard: guard, Standing: protocol.StandingQuarantined, Changed: test.changed}
		f.nodes = []*nodeFacts{n}
		v := checkQuarantine(f, n)
		if v.Severity != backend.SeverityFailure || !strings.HasSuffix(v.Text, test.text) || !strings.Contains(v.Remedy, test.remedy) {
			t.Errorf("%+v: got %+v", test, v)
		}
	}
}
