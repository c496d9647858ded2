package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

// errMissed means that a fault was not injected as its scenario describes.
var errMissed = fault.ErrMissed

// lockKey returns the key under which redsync or Redlock stores the job's lock on a node, or "" if there is none.
func lockKey(ctx context.Context, n *setup.Node) (string, error) {
	reply, err := n.Redis.Do(ctx, "KEYS", "*"+job.Name+"*")
	keys, _ := reply.([]any)
	for _, key := range keys {
		if key := fmt.Sprint(key); key == job.Name || strings.HasSuffix(key, "{"+job.Name+"}") {
			return key, nil
		}
	}
	return "", err
}

// wantLock returns errMissed if the presence of the lock on the node differs from want.
func wantLock(ctx context.Context, n *setup.Node, want bool) error {
	key, err := lockKey(ctx, n)
	if has := key != ""; err == nil && has != want {
		return fmt.Errorf("%w: %s has the lock: %t, want %t", errMissed, n.Name, has, want)
	}
	return err
}

// restart kills a node that has the lock, and starts it again without its data.
func (p *play) restart(ctx context.Context, n *setup.Node) error {
	if err := wantLock(ctx, n, true); err != nil {
		return err
	}
	defer p.Begin(history.Fault, n.Name, "restarts and loses the lock")()
	return fault.RestartEmpty(ctx, n.Redis)
}

// flush deletes all keys of a node that has the lock.
func (p *play) flush(ctx context.Context, n *setup.Node) error {
	if err := wantLock(ctx, n, true); err != nil {
		return err
	}
	defer p.Begin(history.Fault, n.Name, "is flushed")()
	return fault.Flush(ctx, n.Redis)
}

// jumpClock advances the clock of a node that has the lock by more than the TTL.
func (p *play) jumpClock(ctx context.Context, n *setup.Node) error {
	return p.jumpClockBy(ctx, n, time.Minute, "a minute")
}

func (p *play) jumpClockBy(ctx context.Context, n *setup.Node, by time.Duration, inWords string) error {
	if err := wantLock(ctx, n, true); err != nil {
		return err
	}
	defer p.Begin(history.Fault, n.Name, "its clock jumps "+inWords+" ahead")()
	if err := fault.JumpClock(ctx, n, by); err != nil {
		return err
	}
	return wantLock(ctx, n, false)
}

// evictLock writes cache entries until the node has evicted the lock and its trace, from which a taker could put the
// lock back. It gives up long before the key could expire.
func (p *play) evictLock(ctx context.Context, n *setup.Node) error {
	key, err := lockKey(ctx, n)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, p.ttl/2)
	defer cancel()
	if err := fault.EvictKey(ctx, n.Redis, key); err != nil {
		return err
	}
	if traced, err := n.Redis.Do(ctx, "EXISTS", key+":trace"); err != nil || traced == int64(0) {
		return err
	}
	return fault.EvictKey(ctx, n.Redis, key+":trace")
}

// holdAnswers withholds the nodes' replies from a client until deliver is called. Its requests still reach the
// nodes.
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
