package table

import (
	"context"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/test/bench/internal/load"
)

const (
	// leaderChanges is how many changes of leader are measured on each set of servers.
	leaderChanges = 300
	// leaderChangeWithin is the target for 99 % of them.
	leaderChangeWithin = 20 * time.Millisecond
)

// succession has the times of the changes of leader on so many servers.
type succession struct {
	nodes int
	took  timings
}

// runSuccessions measures changes of leader on one server, and on five.
func runSuccessions(ctx context.Context) ([]succession, error) {
	var list []succession
	for _, nodes := range []int{1, 5} {
		took, err := load.Succession{Nodes: nodes, Changes: leaderChanges}.Run(ctx)
		if err != nil {
			return nil, err
		}
		list = append(list, succession{nodes: nodes, took: took})
	}
	return list, nil
}

// leaderPart returns the table of the changes of leader.
func leaderPart(list []succession) part {
	var b strings.Builder
	b.WriteString("| servers | changes | p50 | p99 | max |\n|---:|---:|---:|---:|---:|\n")
	for _, s := range list {
		fmt.Fprintf(&b, "| %d | %s |\n", s.nodes, s.took.cells())
	}
	return part{name: "leader", text: b.String()}
}

// leaderVerdicts returns further rows for the table of verdicts.
func leaderVerdicts(list []succession) string {
	var b strings.Builder
	for _, s := range list {
		outcome := "met"
		if s.took.percentile(99) >= leaderChangeWithin {
			outcome = "**missed**"
		}
		fmt.Fprintf(&b, "| A change of leader, servers: %d | p99 | less than %v | %s | %s |\n", s.nodes, leaderChangeWithin, s.took.text(99), outcome)
	}
	return b.String()
}
