package client

import "testing"

// TestVerdictTable covers each case of tally.reason, with three nodes.
func TestVerdictTable(t *testing.T) {
	for _, test := range []struct {
		tally
		want Reason
	}{
		{tally{voted: 2, failed: 1, mismatched: 1}, ReasonFatal},
		{tally{failed: 2, unfit: 2}, ReasonFatal},
		{tally{voted: 2, refused: 2, takeover: true}, ReasonGone},
		{tally{voted: 2, refused: 2, permanent: 2, against: 2}, ReasonForeignKey},
		{tally{excluded: 2, against: 2}, ReasonHeld},
		{tally{voted: 2, failed: 1, expired: 1}, ReasonLate},
		{tally{voted: 2, refused: 1, expired: 1}, ReasonLate},
		{tally{voted: 2, refused: 1, permanent: 1, failed: 1}, ReasonOutage},
		{tally{voted: 2, failed: 1, expired: 1, refused: 1}, ReasonContended},
		{tally{failed: 2, excluded: 1, queued: 3}, ReasonOutage},
		{tally{failed: 1, excluded: 1}, ReasonQuarantine},
		{tally{voted: 3, queued: 3}, ReasonHeld},
		{tally{voted: 2, refused: 1, excluded: 1}, ReasonContended},
		{tally{excluded: 1}, ReasonUndecided},
		{tally{voted: 3}, ReasonUndecided},
		{tally{voted: 2, refused: 1, failed: 1, takeover: true}, ReasonOutage},
		{tally{voted: 2, refused: 1, excluded: 1, takeover: true}, ReasonQuarantine},
		{tally{voted: 2, refused: 1, takeover: true}, ReasonUndecided},
		{tally{voted: 3, refused: 3}, ReasonContended},
		{tally{voted: 2, refused: 1, failed: 1}, ReasonContended},
	} {
		if got := test.reason(&Config{Nodes: 3, Quorum: 2}); got != test.want {
			t.Errorf("%+v is %s, want %s", test.tally, reasonNames[got], reasonNames[test.want])
		}
	}
}

// A wait may end at any moment of a round.
func TestAnUnfinishedRoundKeepsTheLastVerdict(t *testing.T) {
	s := runScenario(t, "begin A=quarantined", "C acquire down", "B acquire granted", "B release done", "due")
	if v := s.Verdict(); v.Reason != ReasonQuarantine || v.Outcomes[2].Fault == nil {
		t.Errorf("the verdict is %s with the outcomes %+v, want ReasonQuarantine and a fault of node C", describe(v), v.Outcomes)
	}
}
