package sim

import (
	"math/rand/v2"
	"slices"
	"testing"

	"example.com/redlock/fence"
	"example.com/redlock/internal/monotime"
)

func TestChecksFindPlantedFaults(t *testing.T) {
	hold := func(token uint64, called, start, end monotime.Instant) *Hold {
		return &Hold{Token: token, Called: called, Start: start, End: end, Deadline: 100}
	}
	shared := func(h *Hold) *Hold { h.Shared = true; return h }
	otherLock := hold(1, 2, 3, 9)
	otherLock.Name = 1
	for what, c := range map[string]struct {
		history           []*Hold
		intervals, tokens bool // whether each check should pass
	}{
		"touching":              {[]*Hold{hold(1, 1, 2, 5), hold(2, 4, 5, 9)}, true, true},
		"other name":            {[]*Hold{hold(1, 1, 2, 5), otherLock}, true, true},
		"overlap":               {[]*Hold{hold(1, 1, 2, 5), hold(2, 3, 4, 9)}, false, true},
		"inside":                {[]*Hold{hold(2, 3, 4, 5), hold(1, 1, 2, 9)}, false, true},
		"empty hold":            {[]*Hold{hold(1, 1, 2, 5), hold(2, 3, 4, 4)}, true, true},
		"until deadline":        {[]*Hold{hold(1, 1, 2, 0), hold(2, 3, 100, 200)}, true, true},
		"before deadline":       {[]*Hold{hold(1, 1, 2, 0), hold(2, 3, 99, 0)}, false, true},
		"readers":               {[]*Hold{shared(hold(1, 1, 2, 5)), shared(hold(1, 1, 3, 9))}, true, true},
		"readers in order":      {[]*Hold{shared(hold(1, 1, 2, 5)), shared(hold(1, 3, 4, 9))}, true, false},
		"reader, writer":        {[]*Hold{shared(hold(1, 1, 2, 9)), shared(hold(2, 3, 4, 5)), hold(3, 6, 7, 8)}, false, true},
		"writer, reader":        {[]*Hold{hold(1, 1, 2, 9), shared(hold(2, 3, 4, 5))}, false, true},
		"reader's token reused": {[]*Hold{shared(hold(1, 1, 2, 5)), hold(1, 1, 5, 9)}, true, false},
		"same token":            {[]*Hold{hold(1, 1, 2, 5), hold(1, 4, 5, 9)}, true, false},
		"out of order":          {[]*Hold{hold(2, 1, 2, 5), hold(1, 4, 5, 9)}, true, false},
		"order undefined":       {[]*Hold{hold(2, 1, 2, 3), hold(1, 1, 4, 9)}, true, true},
		"third out of order":    {[]*Hold{hold(1, 1, 2, 3), hold(7, 4, 5, 6), hold(3, 8, 9, 10)}, true, false},
	} {
		if err := CheckIntervals(c.history); (err == nil) != c.intervals {
			t.Errorf("%s: intervals: %v", what, err)
		}
		if err := CheckTokens(c.history, false); (err == nil) != c.tokens {
			t.Errorf("%s: tokens: %v", what, err)
		}
	}
}

func TestClockBasedTokensAreExempt(t *testing.T) {
	before := &Hold{Token: 7, Called: 1, Start: 2, End: 3}
	for what, c := range map[string]struct {
		token, next uint64 // of the second hold, which is marked ByClock, and of the third
		holds       bool
	}{
		"smaller":         {5, 8, true},
		"same":            {7, 8, true},
		"next is smaller": {9, 8, false},
		"next is equal":   {9, 9, false},
	} {
		history := []*Hold{before,
			{Token: c.token, ByClock: true, Called: 4, Start: 5, End: 6}, {Token: c.next, Called: 7, Start: 8, End: 9}}
		if err := CheckTokens(history, true); (err == nil) != c.holds {
			t.Errorf("%s: with the exemption: %v", what, err)
		}
		if CheckTokens(history, false) == nil {
			t.Errorf("%s: not detected without the exemption", what)
		}
	}
}

func TestRegister(t *testing.T) {
	r := &register{}
	claims := []fence.Claim{{}, {Token: 1}, {Token: 2}}
	one, _ := r.open(claims[1])
	two, _ := r.open(claims[2])
	if r.write(claims[1], one+1) || !r.write(claims[2], two+1) || checkRegister(r) != nil {
		t.Errorf("the gate let a smaller token write: %+v", r)
	}
	if _, ok := r.open(claims[1]); ok {
		t.Error("the gate was opened with a smaller token")
	}
	r.gate = fence.Gate{Exclusive: 1} // a gate that has forgotten the larger token loses updates
	if !r.write(claims[1], one+1) || checkRegister(r) == nil {
		t.Errorf("a lost update was not detected: %+v", r)
	}
}

func TestEventQueueKeepsOrder(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	q := &eventQueue{}
	type stamp struct {
		at  monotime.Instant
		seq int
	}
	var got []stamp
	for seq := range 1000 {
		at := monotime.Instant(rnd.IntN(100))
		q.at(at, func() { got = append(got, stamp{at, seq}) })
	}
	for q.step(99) {
	}
	inOrder := slices.IsSortedFunc(got, func(a, b stamp) int {
		if a.at != b.at {
			return int(a.at - b.at)
		}
		return a.seq - b.seq
	})
	if len(got) != 1000 || !inOrder {
		t.Errorf("%d events, in order: %v", len(got), inOrder)
	}
}
