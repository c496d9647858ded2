// Package peek reads all slots of a semaphore and its queue in one cheap request. The result only tells
// callers which slot to try and when, so safety does not depend on it.
//
// The modules of the stores import this package and may be older than it, so changes must stay compatible.
package peek

import (
	"context"
	"time"
)

// Request names the locks of a semaphore.
type Request struct {
	// Entrance is the lock whose holder and waiters make up the semaphore's queue.
	Entrance string
	Slots    []string
	// TTL is the TTL with which a slot is being acquired. A store that has a session for each TTL opens no
	// other session for the request.
	TTL time.Duration
}

// Depth is how many places at the front of the queue a store must examine. No others can get a slot soon,
// even if the places of the current holders have not been removed yet.
func (r Request) Depth() int { return 2*len(r.Slots) + 64 }

// State says whether a slot is worth trying.
type State uint8

const (
	// Taken means that the slot has a holder.
	Taken State = iota
	// Free means that it seems to have none. A try may still be refused.
	Free
	// Unsure means that the nodes disagree, so that only a try can tell.
	Unsure
)

// View is the answer to a Request. A store must not read the slots before the queue, because a caller that
// moved from the queue to a slot in between would be missing from both.
type View struct {
	// Slots has the state of each slot of the Request.
	Slots []State
	// Queued is the length of the queue, including the holder of the entrance.
	Queued int
	// Own has the positions of this client's places in ascending order, where the front of the queue is 0.
	// Places beyond Request.Depth may be missing.
	Own []int
}

// Store is a driver.Store that can answer a Request.
type Store interface {
	// Peek sees everything that was acquired or released before the call, and changes nothing.
	Peek(context.Context, Request) (View, error)
}

// Call turns a backend's Inspect of the entrance into a peek. It travels in the context, so that it also
// reaches a backend that the user has wrapped in another type.
type Call struct {
	Request
	// View is set by a backend that has answered the Request, whose Inspect then returns an empty status. Other
	// backends inspect the entrance as usual.
	View *View
}

type callKey struct{}

// Context returns the context for the backend's Inspect.
func (c *Call) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, callKey{}, c)
}

// CallOf returns the Call that an Inspect of name stands for, or nil. The names differ if a wrapper renames
// locks, and the names of the slots would then be wrong too.
func CallOf(ctx context.Context, name string) *Call {
	if c, ok := ctx.Value(callKey{}).(*Call); ok && c.Entrance == name {
		return c
	}
	return nil
}
