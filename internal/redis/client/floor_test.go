package client

import "testing"

func TestLift(t *testing.T) {
	for name, test := range map[string]struct {
		sure, counterOnly bool
		voting            int
		alone             bool   // the client does not see a quorum
		want              []Lift // the results of successive tries
	}{
		"the counters are known":            {sure: true, want: []Lift{LiftNow}},
		"known counters, clock forbidden":   {sure: true, counterOnly: true, want: []Lift{LiftNow}},
		"too few reports, clock forbidden":  {counterOnly: true, voting: 2, want: []Lift{LiftRefused, LiftRefused, LiftRefused, LiftRefused}},
		"all expected voters report":        {voting: 2, want: []Lift{LiftNow}},
		"one expected report is missing":    {voting: 1, want: []Lift{LiftLater, LiftLater, LiftNow}},
		"both expected reports are missing": {voting: 0, want: []Lift{LiftLater, LiftLater, LiftNow}},
		"more reports than expected":        {voting: 3, want: []Lift{LiftNow}},
		"no quorum is seen":                 {alone: true, want: []Lift{LiftLeftToOthers, LiftLeftToOthers, LiftLeftToOthers, LiftLeftToOthers}},
	} {
		q := NewQuarantine(0)
		reports := make([]TokenReport, 4)
		for i := range reports {
			reports[i] = TokenReport{Ours: !test.alone, Voting: i < test.voting}
		}
		for i, want := range test.want {
			if got := q.Lift(test.sure, test.counterOnly, 3, reports, 2); got != want {
				t.Errorf("%s, try %d: %d, not %d", name, i+1, got, want)
			}
		}
	}
}
