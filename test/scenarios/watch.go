package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"example.com/redlock"
	"example.com/redlock/test/internal/history"
)

// watchVotes records when a node is in quarantine, until stop is called. That explains the pictures of the
// checked lock. It takes no lock, and the checker ignores what it records.
func (p *play) watchVotes(ctx context.Context) (stop func() error, err error) {
	locker, err := p.Direct().Open(ctx, p.config.Options())
	if err != nil {
		return nil, err
	}
	quarantined := make(map[string]func()) // what ends each period, by the node's name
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

// nodeWithRunID returns the name of a server. The lock's own name for a node does not tell it
// behind Sentinel or in a Cluster.
func (p *play) nodeWithRunID(ctx context.Context, id string) (name string, found bool) {
	for _, n := range p.Nodes {
		info, _ := n.Redis.Do(ctx, "INFO", "server") // a server that is down is not the one
		if strings.Contains(fmt.Sprint(info), "run_id:"+id+"\r\n") {
			return n.Name, true
		}
	}
	return "", false
}
