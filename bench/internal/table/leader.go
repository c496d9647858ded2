package table

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/redlock/bench/internal/load"
)

const (
	// leaderChanges is how many changes of leader are measured on each set of servers.
	leaderChanges = 300
	// leaderChangeWithin is the target for 99 % of them.
	leaderChangeWithin = 20 * time.Millisecond
)

// succession has the times of the changes of leader on so many servers, sorted.
type succession struct {
	nodes int
	took  []time.Duration
}

// runSuccessions measures changes of leader on one server, and on five.
func runSuccessions(ctx context.Context) ([]succession, error) {
	var list []succession
	for _, nodes := range []int{1, 5} {
		took, err := load.Succession{Nodes: nodes, Changes: leaderChanges}.Run(ctx)
		if err != nil {
			return nil, err
		}
		slices.Sort(took)
		list = append(list, succession{nodes: nodes, took: took})
	}
	return list, nil
}

// percentile returns the time within which p % of the changes were made.
func (s succession) percentile(p int) time.Duration { return s.took[(len(s.took)*p-1)/100] }

func (s succession) text(p int) string { return span(float64(s.percentile(p).Microseconds())) }

// leaderPart returns the table of the changes of leader.
func leaderPart(list []succession) part {
	var b strings.Builder
	b.WriteString("| servers | changes | p50 | p99 | max |\n|---:|---:|---:|---:|---:|\n")
	for _, s := range list {
		fmt.Fprintf(&b, "| %d | %d | %s | %s | %s |\n", s.nodes, len(s.took), s.text(50), s.text(99), s.text(100))
	}
	return part{name: "leader", text: b.String()}
}

// leaderVerdicts returns further rows for the table of verdicts.
func leaderVerdicts(list []succession) string {
	var b strings.Builder
	for _, s := range list {
		outcome := "met"
		if s.percentile(99) >= leaderChangeWithin {
			outcome = "**missed**"
		}
		fmt.Fprintf(&b, "| A change of leader, servers: %d | p99 | less than %v | %s | %s |\n", s.nodes, leaderChangeWithin, s.text(99), outcome)
	}
	return b.String()
}
