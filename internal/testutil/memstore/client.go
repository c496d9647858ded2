package memstore

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
)

// Client is a driver.Store and a driver.Mover.
type Client struct {
	*Service
	// Way stands for the network. request is the name of the method, and arrive carries the request out. Way
	// may delay the call of arrive, skip it, or return before it.
	Way func(ctx context.Context, request string, arrive func() error) error
	// Stay is how long a place in the queue lasts without a Try, or 0 for the TTL.
	Stay time.Duration
	// Claims counts the claims that have not been closed.
	Claims atomic.Int64
}

// query sends a request about a name through Way. do is the part that runs in the service.
func query[R any](ctx context.Context, c *Client, request, name string, do func(*lock) (R, error)) (none R, _ error) {
	var reply R
	err := c.Way(ctx, request, func() (err error) {
		c.withLock(name, func(l *lock) { reply, err = do(l) })
		return err
	})
	if err != nil {
		return none, err
	}
	return reply, nil
}

// exec is query without a reply.
func (c *Client) exec(ctx context.Context, request, name string, do func(*lock) error) error {
	_, err := query(ctx, c, request, name, func(l *lock) (any, error) { return nil, do(l) })
	return err
}

// Name implements driver.Store.
func (*Client) Name() string { return "memory" }

// Limits implements driver.Store.
func (*Client) Limits() backend.Limits {
	return backend.Limits{MinTTL: 20 * time.Millisecond, MaxTTL: time.Hour, MaxKeep: time.Hour}
}

// Inspect implements driver.Store.
func (c *Client) Inspect(ctx context.Context, name string) (backend.Status, error) {
	return query(ctx, c, "Inspect", name, func(l *lock) (backend.Status, error) {
		s := l.status()
		if c.Mistake == QueueHidden {
			s.Line = nil
		}
		return s, nil
	})
}

// Peek implements driver.Store.
func (c *Client) Peek(ctx context.Context, r contract.PeekRequest) (contract.PeekResult, error) {
	return query(ctx, c, "Peek", r.Entrance, func(entrance *lock) (contract.PeekResult, error) {
		view := contract.PeekResult{Slots: make([]contract.SlotState, len(r.Slots)), Queued: len(entrance.queue)}
		for i, e := range entrance.queue[:min(r.Depth(), view.Queued)] {
			if e.maker == c {
				view.Own = append(view.Own, i)
			}
		}
		alive := func(e *entry) bool { return e.remaining() > 0 }
		for i, name := range r.Slots {
			if l := c.locks[name]; l == nil || !slices.ContainsFunc(l.queue, alive) {
				view.Slots[i] = contract.SlotFree
			}
		}
		return view, nil
	})
}

// List implements driver.Store.
func (c *Client) List(ctx context.Context, match func(string) bool) (found []backend.Status, _ error) {
	if err := c.Way(ctx, "List", func() error { return nil }); err != nil {
		return nil, err
	}
	c.mu.Lock()
	names := slices.Collect(maps.Keys(c.locks))
	c.mu.Unlock()
	for _, name := range names {
		c.withLock(name, func(l *lock) {
			s := l.status()
			s.Name = name
			s.Line = nil
			s.Waiting = 0
			hidden := s.Kept && c.Mistake == KeptUnlisted
			if !s.Held || hidden {
				return
			}
			if match(name) || c.Mistake == PatternIgnored {
				found = append(found, s)
			}
		})
	}
	return found, nil
}

// Break implements driver.Store.
func (c *Client) Break(ctx context.Context, name string, now bool) error {
	return c.exec(ctx, "Break", name, func(l *lock) error {
		if c.Mistake != KeptUnbreakable {
			l.kept = nil
		}
		for _, e := range l.queue {
			e.broken = e.token != 0 && c.Mistake != BreakIgnored
		}
		l.wake()
		l.remove(func(e *entry) bool { return e.broken && now })
		return nil
	})
}

// Nodes implements driver.Store.
func (c *Client) Nodes(ctx context.Context) []backend.NodeState {
	return []backend.NodeState{{Node: c.Name(), Err: c.Way(ctx, "Nodes", func() error { return nil })}}
}

// Ping implements driver.Store.
func (c *Client) Ping(ctx context.Context) error { return c.Nodes(ctx)[0].Err }

// Hindrance implements driver.Store.
func (*Client) Hindrance() error { return nil }

// Init implements driver.Store.
func (c *Client) Init(ctx context.Context) []backend.NodeState { return c.Nodes(ctx) }

// Doctor implements driver.Store.
func (c *Client) Doctor(ctx context.Context) ([]backend.Finding, error) {
	found := backend.Finding{Node: c.Name(), Check: "reachable", Severity: backend.SeverityOK, Text: "in this process"}
	if c.Mistake == FalseAlarm {
		found.Severity = backend.SeverityWarning
	}
	return []backend.Finding{found}, c.Nodes(ctx)[0].Err
}

// Close implements driver.Store.
func (c *Client) Close(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Mistake == CloseFrees {
		clear(c.locks)
	}
	return nil
}
