package client

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"example.com/redlock/test/internal/history"
)

// call is one call of Acquire, and its lease.
type call struct {
	ctx    context.Context // of the Acquire
	cancel context.CancelFunc
	record func(history.Event)

	mu      sync.Mutex // guards what follows
	lease   Lease
	granted time.Duration
	ended   bool // its release or its loss is recorded
}

func newCall(record func(history.Event)) *call {
	ctx, cancel := context.WithCancel(context.Background())
	return &call{ctx: ctx, cancel: cancel, record: record}
}

// checkEvery is how often a lease is looked at. The hold of a client that is killed seems shorter by this much at most.
const checkEvery = 50 * time.Millisecond

// hold records the grant, and watches the lease until it has ended.
func (c *call) hold(lease Lease, fenced bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lease = lease
	c.granted = history.Now()
	c.record(history.Event{At: c.granted, Kind: history.Granted, Token: lease.Token(), Fenced: fenced})
	go func() {
		for c.check() {
			select {
			case <-lease.Context().Done():
			case <-time.After(min(checkEvery, time.Until(lease.Deadline()))):
			}
		}
	}()
}

func (c *call) check() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.checkLocked()
}

var errDeadline = errors.New("its deadline has passed")

// checkLocked records that the lease is valid, or else that it is lost. It reads the clock before
// it asks the lease. So a suspension between any two lines makes the hold seem shorter, never longer.
func (c *call) checkLocked() bool {
	if c.ended {
		return false
	}
	now := history.Now()
	deadline := now + time.Until(c.lease.Deadline())
	cause := context.Cause(c.lease.Context())
	if deadline > now && cause == nil {
		c.record(history.Event{At: now, Kind: history.Valid})
		return true
	}
	if ranOut(cause) && c.granted < deadline && deadline <= now {
		// The lease ran out, perhaps during a suspension. It was valid until then.
		c.record(history.Event{At: deadline, Kind: history.Valid})
	}
	if cause == nil {
		cause = errDeadline
	}
	c.ended = true
	c.record(history.Event{Kind: history.Lost, Text: cause.Error()})
	return false
}

// ranOut reports whether a lease has lasted until its deadline. If its context has another cause, it
// may have ended at any time since the last look. Only the text of an ErrLost tells the two apart.
func ranOut(cause error) bool {
	return cause == nil || strings.Contains(cause.Error(), "not renewed in time")
}

// end records that the lease is about to be released, unless it is lost, and returns it.
func (c *call) end() Lease {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.checkLocked() {
		c.ended = true
		c.record(history.Event{Kind: history.Released})
	}
	return c.lease
}
