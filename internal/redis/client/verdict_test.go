package client

import "testing"

// TestVerdictTable has a case for each row, with three nodes.
func TestVerdictTable(t *testing.T) {
	for _, test := range []struct {
		tally
		want Reason
	}{
		{tally{voted: 2, failed: 1, mismatched: 1}, Fatal},
		{tally{failed: 2, unfit: 2}, Fatal},
		{tally{voted: 2, refused: 2, takeover: true}, Gone},
		{tally{voted: 2, refused: 2, taken: 2, endless: 2, against: 2}, ForeignKey},
		{tally{out: 2, against: 2}, Held},
		{tally{voted: 2, failed: 1, expired: 1}, Late},
		{tally{voted: 2, refused: 1, expired: 1}, Late},
		{tally{voted: 2, refused: 1, taken: 1, endless: 1, failed: 1}, Outage},
		{tally{voted: 2, failed: 1, expired: 1, refused: 1}, Contended},
		{tally{failed: 2, out: 1, lined: 3}, Outage},
		{tally{failed: 1, out: 1}, InQuarantine},
		{tally{voted: 3, lined: 3}, Held},
		{tally{voted: 2, refused: 1, taken: 1, out: 1}, Contended},
		{tally{out: 1}, Undecided},
		{tally{voted: 3}, Undecided},
		{tally{voted: 2, refused: 1, failed: 1, takeover: true}, Outage},
		{tally{voted: 2, refused: 1, out: 1, takeover: true}, InQuarantine},
		{tally{voted: 2, refused: 1, takeover: true}, Undecided},
		{tally{voted: 3, refused: 3}, Contended},
		{tally{voted: 2, refused: 1, taken: 1, failed: 1}, Contended},
	} {
		if got := test.reason(&Config{Nodes: 3, Quorum: 2}); got != test.want {
			t.Errorf("%+v is %s, want %s", test.tally, reasonNames[got], reasonNames[test.want])
		}
	}
}

// A wait may end at any moment of a round.
func TestHalfARoundKeepsTheVerdict(t *testing.T) {
	s := tell(t, "begin A=quarantined", "C acquire down", "B acquire granted", "B release done", "due")
	if v := s.Verdict(); v.Reason != InQuarantine || v.Ballots[2].Fault == nil {
		t.Errorf("%s: %+v", describe(v), v.Ballots)
	}
}
