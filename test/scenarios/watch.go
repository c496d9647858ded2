package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"example.com/redlock"
	"example.com/redlock/test/internal/history"
)

// watchVotes records when a node is in quarantine, until stop is called. The pictures use these periods to show why
// the checked lock pauses. watchVotes acquires no lock, and the checker ignores what it records.
func (p *play) watchVotes(ctx context.Context) (stop func() error, err error) {
	locker, err := p.Direct().Open(ctx, p.config.Options())
	if err != nil {
		return nil, err
	}
	quarantined := make(map[string]func()) // maps a node's name to the function that ends its recorded period
	stopLooking := repeat(ctx, func(ctx context.Context) error {
		for _, state := range locker.Nodes(ctx) {
			end, known := quarantined[state.Node]
			switch {
			case known && state.Err == nil:
				end()
				delete(quarantined, state.Node)
			case !known && errors.Is(state.Err, redlock.ErrQuarantined):
				if actor, found := p.nodeWithRunID(ctx, state.RunID); found {
					quarantined[state.Node] = p.Begin(history.Quarantined, actor, "in quarantine, so it does not vote")
				}
			}
		}
		return nil
	})
	return func() error { return errors.Join(stopLooking(), locker.Close(ctx)) }, nil
}

// nodeWithRunID returns the name of the server with this run ID. Behind Sentinel or in a Cluster, the Locker's name
// for a node does not identify the server.
func (p *play) nodeWithRunID(ctx context.Context, id string) (name string, found bool) {
	for _, n := range p.Nodes {
		info, _ := n.Redis.Do(ctx, "INFO", "server") // a server that is down simply does not match
		if strings.Contains(fmt.Sprint(info), "run_id:"+id+"\r\n") {
			return n.Name, true
		}
	}
	return "", false
}
