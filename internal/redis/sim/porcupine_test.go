package sim

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// checkLinearizable asks porcupine whether the history is valid for a lock with fencing tokens. It
// examines the same holds as CheckIntervals and CheckTokens, and may find violations that they miss.
func checkLinearizable(history []*Hold) []string {
	switch porcupine.CheckOperationsTimeout(lockModel, operations(history), time.Minute) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return []string{"porcupine: timed out"}
	}
	return []string{"porcupine: the history is not linearizable"}
}

// lockOp is the acquire or the release of a lock.
type lockOp struct {
	name    int
	token   uint64
	shared  bool
	acquire bool
	rank    int // the operation's position among the lock's acquires, or among its releases
}

// operations converts holds to porcupine operations. It fixes their order with ranks, because with readers
// there would be too many orders to search.
//
// This rules out no valid history. A release may take effect at any time after its interval ends, because
// no other client observes when, so releases can be ordered by the ends of their intervals. Acquires must
// be in token order, and readers with the same token can be ordered by the starts of their holds.
func operations(history []*Hold) []porcupine.Operation {
	var ops []porcupine.Operation
	add := func(op lockOp, client int, from, to int64) {
		ops = append(ops, porcupine.Operation{ClientId: client, Input: op, Call: from, Return: to})
	}
	held := slices.DeleteFunc(slices.Clone(history), func(h *Hold) bool {
		return h.Until() <= h.Start // CheckTokens still covers the token of an empty hold
	})
	slices.SortFunc(held, func(a, b *Hold) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Token, b.Token), cmp.Compare(a.Start, b.Start))
	})
	rank := map[int]int{} // by name
	for i, h := range held {
		add(lockOp{h.Name, h.Token, h.Shared, true, rank[h.Name]}, 2*i, int64(h.Called), int64(h.Start))
		rank[h.Name]++
	}
	slices.SortStableFunc(held, func(a, b *Hold) int { return cmp.Compare(a.Until(), b.Until()) })
	clear(rank)
	for i, h := range held {
		add(lockOp{h.Name, h.Token, h.Shared, false, rank[h.Name]}, 2*i+1, int64(h.Until()), math.MaxInt64)
		rank[h.Name]++
	}
	return ops
}

// lockState is the model of one lock. holder is the token of the exclusive holder, maxExclusive the
// largest exclusive token so far, and maxToken the largest token of either mode. Zero means none. readers
// counts the current readers, and acquired and released count the operations so far.
type lockState struct {
	holder                 uint64
	readers                int
	maxExclusive, maxToken uint64
	acquired, released     int
}

// step reports whether op is allowed, and returns the next state.
func (s lockState) step(op lockOp) (bool, lockState) {
	switch {
	case op.acquire && op.rank != s.acquired, !op.acquire && op.rank != s.released:
		return false, s
	case op.acquire && op.shared:
		ok := s.holder == 0 && op.token > s.maxExclusive && op.token >= s.maxToken
		return ok, lockState{0, s.readers + 1, s.maxExclusive, op.token, s.acquired + 1, s.released}
	case op.acquire:
		ok := s.holder == 0 && s.readers == 0 && op.token > s.maxToken
		return ok, lockState{op.token, 0, op.token, op.token, s.acquired + 1, s.released}
	case op.shared:
		s.readers--
	default:
		s.holder = 0
	}
	s.released++
	return s.readers >= 0, s
}

var lockModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		slices.SortStableFunc(history, func(a, b porcupine.Operation) int {
			return cmp.Compare(a.Input.(lockOp).name, b.Input.(lockOp).name)
		})
		var parts [][]porcupine.Operation
		for i, op := range history {
			if i == 0 || history[i-1].Input.(lockOp).name != op.Input.(lockOp).name {
				parts = append(parts, nil)
			}
			parts[len(parts)-1] = append(parts[len(parts)-1], op)
		}
		return parts
	},
	Init: func() any { return lockState{} },
	Step: func(state, input, _ any) (bool, any) {
		return state.(lockState).step(input.(lockOp))
	},
	DescribeOperation: func(input, _ any) string { return fmt.Sprintf("%+v", input) },
}

func TestPorcupineFindsPlantedFaults(t *testing.T) {
	apart := []*Hold{{Token: 1, Called: 1, Start: 2, Deadline: 5}, {Token: 2, Called: 3, Start: 5, Deadline: 9}}
	if got := checkLinearizable(apart); got != nil {
		t.Error("one after the other:", got)
	}
	together := []*Hold{
		{Token: 2, Shared: true, Called: 1, Start: 2, Deadline: 9}, {Token: 1, Shared: true, Called: 1, Start: 3, Deadline: 5},
		{Token: 3, Called: 4, Start: 9, Deadline: 10},
	}
	if got := checkLinearizable(together); got != nil {
		t.Error("two readers, then a writer:", got)
	}
	for what, history := range map[string][]*Hold{
		"beside a reader": {{Token: 1, Shared: true, Called: 1, Start: 2, Deadline: 5}, {Token: 2, Called: 1, Start: 4, Deadline: 9}},
		"beside a writer": {{Token: 1, Called: 1, Start: 2, Deadline: 5}, {Token: 2, Shared: true, Called: 1, Start: 4, Deadline: 9}},
		"a reader before": {{Token: 2, Shared: true, Called: 1, Start: 2, Deadline: 5}, {Token: 1, Called: 6, Start: 7, Deadline: 9}},
		"overlap":         {{Token: 1, Called: 1, Start: 2, Deadline: 5}, {Token: 2, Called: 3, Start: 4, Deadline: 9}},
		"out of order":    {{Token: 2, Called: 1, Start: 2, Deadline: 5}, {Token: 1, Called: 6, Start: 7, Deadline: 9}},
		"same":            {{Token: 1, Called: 1, Start: 2, Deadline: 5}, {Token: 1, Called: 6, Start: 7, Deadline: 9}},
	} {
		if checkLinearizable(history) == nil {
			t.Errorf("%s: not detected", what)
		}
	}
}
