package client

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// vote is what a node has done for a round, as the test has seen it.
type vote struct {
	granted, failed bool
	before, counted uint64
	lasts           time.Duration
}

// referenceModel decides a round with a TTL of 1 s by applying the rules directly to all votes so far.
// It also returns the validity.
func referenceModel(votes []vote, quorum int, token uint64, needed time.Duration) (string, time.Duration) {
	var ends []time.Duration
	failed, witnesses := 0, 0
	for _, v := range votes {
		end := v.lasts - (10+2+50)*time.Millisecond
		switch {
		case v.failed, v.granted && end < needed:
			failed++
		case v.granted:
			ends = append(ends, end)
			if v.before < token && token <= v.counted {
				witnesses++
			}
		}
	}
	slices.Sort(ends)
	slices.Reverse(ends)
	switch {
	case len(votes)-failed < quorum:
		return "lost", 0
	case witnesses >= quorum:
		return "won", ends[quorum-1]
	}
	return "open", 0
}

// TestRoundMatchesReferenceModel compares Attempt with referenceModel on random histories, with 1 to 7
// nodes and every quorum size.
func TestRoundMatchesReferenceModel(t *testing.T) {
	const seed = 1
	rnd := rand.New(rand.NewPCG(seed, 0))
	count := map[string]int{}
	for range 5000 {
		count[randomRound(t, rnd)]++
	}
	t.Logf("seed %d: %v", seed, count)
	if len(count) != 2 {
		t.Error("the histories did not include both a won and a lost round")
	}
}

func randomRound(t *testing.T, rnd *rand.Rand) string {
	nodes := 1 + rnd.IntN(7)
	quorum := Majority(nodes) + rnd.IntN(nodes-Majority(nodes)+1)
	history := []string{fmt.Sprintf("begin nodes=%d quorum=%d ttl=1s min=%dms", nodes, quorum, 1+rnd.IntN(800))}
	s, votes := runScenario(t, history...), make([]vote, nodes)
	for at := time.Duration(0); ; at += time.Duration(rnd.IntN(50)) * time.Millisecond {
		open := slices.DeleteFunc(slices.Clone(s.open), func(ev Event) bool { return ev.AfterFailure })
		if len(open) == 0 {
			t.Fatalf("the round is open, and no node owes an answer:\n%s", strings.Join(history, "\n"))
		}
		node := open[rnd.IntN(len(open))].Msg.Node
		msg := open[slices.IndexFunc(open, func(ev Event) bool { return ev.Msg.Node == node })].Msg
		history = append(history, fmt.Sprintf("at %v %c %s %s", at, 'A'+node, msg.Kind.String(), votes[node].answer(rnd, msg)))
		s.do(history[len(history)-1])
		verdict, until := referenceModel(votes, quorum, s.Token(), at+s.req.MinValidity)
		undone := slices.ContainsFunc(s.open, func(ev Event) bool { return ev.Msg.Kind == protocol.Release })
		if s.Held() != (verdict == "won") || s.Held() && s.ValidUntil() != origin.Add(until) || undone != (verdict == "lost") {
			t.Fatalf("the model says %s %v, the attempt %q, after\n%s", verdict, until, s.output, strings.Join(history, "\n"))
		}
		if verdict != "open" {
			return verdict
		}
	}
}

// answer picks a random outcome for msg, and returns it in the syntax of a scenario.
func (v *vote) answer(rnd *rand.Rand, msg Message) string {
	fails := rnd.IntN(6) == 0
	switch v.failed = v.failed || fails; {
	case fails && msg.Kind == protocol.Raise:
		return []string{"silent", "absent"}[rnd.IntN(2)]
	case fails:
		return []string{"silent", "refused", "granted queued"}[rnd.IntN(3)]
	case msg.Kind == protocol.Raise:
		v.counted = msg.Token
		return "done"
	}
	*v = vote{granted: true, before: 97 + rnd.Uint64N(7), counted: 100, lasts: time.Duration(800+rnd.IntN(200)) * time.Millisecond}
	return fmt.Sprintf("granted highest=%d lasts=%v", v.before, v.lasts)
}
