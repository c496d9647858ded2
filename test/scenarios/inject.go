package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
	"example.com/redlock/testkit/faultproxy"
)

// errMissed says that a fault did not happen as its scene tells. A lock would then seem safe for
// no reason, so each fault is verified on the servers.
var errMissed = errors.New("the fault was not injected")

// hasLock reports whether a node stores the job's lock, under redsync's key or under ours.
func hasLock(ctx context.Context, n *setup.Node) (bool, error) {
	reply, err := n.Redis.Do(ctx, "KEYS", "*"+job.Name+"*")
	keys, _ := reply.([]any)
	return slices.ContainsFunc(keys, func(key any) bool {
		return key == job.Name || strings.HasSuffix(fmt.Sprint(key), "{"+job.Name+"}")
	}), err
}

// wantLock fails unless hasLock is as wanted.
func wantLock(ctx context.Context, n *setup.Node, want bool) error {
	has, err := hasLock(ctx, n)
	if err == nil && has != want {
		return fmt.Errorf("%w: %s has the lock: %t, want %t", errMissed, n.Name, has, want)
	}
	return err
}

// restart kills a node that has the lock, and starts it again without its data.
func (p *play) restart(ctx context.Context, n *setup.Node) error {
	if err := wantLock(ctx, n, true); err != nil {
		return err
	}
	// The lock's own key cannot show the loss, because a renewal may put it back at once.
	const marker = "before-the-restart"
	if _, err := n.Redis.Do(ctx, "SET", marker, "1"); err != nil {
		return err
	}
	defer p.Begin(history.Fault, n.Name, "restarts, and forgets the lock")()
	if err := errors.Join(n.Kill(), n.Restart(ctx)); err != nil {
		return err
	}
	kept, err := n.Redis.Do(ctx, "GET", marker)
	if kept != nil {
		return fmt.Errorf("%w: %s has kept its data", errMissed, n.Name)
	}
	return err
}

// jumpClock sets the clock of a node that has the lock ahead, past the TTL.
func (p *play) jumpClock(ctx context.Context, n *setup.Node) error {
	if err := wantLock(ctx, n, true); err != nil {
		return err
	}
	defer p.Begin(history.Fault, n.Name, "its clock jumps a minute ahead")()
	n.Clock.Jump(time.Minute)
	return wantLock(ctx, n, false)
}

// evictLock writes cache entries until the node has evicted the lock. It gives up long before the
// key could expire.
func evictLock(ctx context.Context, n *setup.Node) error {
	if err := wantLock(ctx, n, true); err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < ttl/2; {
		if err := addCacheEntry(ctx, n); err != nil {
			return err
		}
		if has, err := hasLock(ctx, n); !has {
			return err
		}
	}
	return fmt.Errorf("%w: %s does not evict the lock", errMissed, n.Name)
}

func addCacheEntry(ctx context.Context, n *setup.Node) error {
	_, err := n.Redis.Do(ctx, "SET", "cache:"+rand.Text(), strings.Repeat("x", 32<<10), "EX", "3600")
	return err
}

// holdAnswers keeps the answers of nodes from a client, until deliver is called. Requests still arrive.
func (p *play) holdAnswers(c *stage.Client, nodes []*setup.Node) (deliver func() error) {
	answered := func() (bytes int64) {
		for _, n := range nodes {
			bytes += c.Link(n).Stats().BytesOut
		}
		return bytes
	}
	var ends []func()
	for _, n := range nodes {
		ends = append(ends, p.Begin(history.Fault, n.Name, "its answers to "+c.Name+" are held up for longer than the TTL"))
		c.Link(n).SetMode(faultproxy.ToClient, faultproxy.Hold)
	}
	before := answered()
	return func() error {
		held := answered() - before
		for i, n := range nodes {
			c.Link(n).SetMode(faultproxy.ToClient, faultproxy.Pass)
			ends[i]()
		}
		if held == 0 {
			return fmt.Errorf("%w: there was no answer for %s", errMissed, c.Name)
		}
		return nil
	}
}
