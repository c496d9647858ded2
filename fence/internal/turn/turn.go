// Package turn implements the in-memory gate behind memgate and httpgate. It checks tokens, and admits one writer or
// any number of readers at a time.
package turn

import (
	"context"
	"sync"

	"example.com/redlock/fence"
)

// Turn guards one resource. The zero value is an unopened gate.
type Turn struct {
	mu      sync.Mutex // guards what follows
	gate    fence.Gate
	readers int
	writing bool
	left    chan struct{} // closed when a claim leaves; nil until a claim waits
}

// Open records c's token without waiting for running operations. Claims that c supersedes cannot enter again.
func (t *Turn) Open(c fence.Claim) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	gate, err := t.gate.Open(c)
	t.gate = gate
	return err
}

// Enter waits until c has exclusive access or, if c is shared, until no writer is active. Conflicting claims wait
// until leave is called. Enter returns the error from fence.Gate.Check, or ctx.Err().
func (t *Turn) Enter(ctx context.Context, c fence.Claim) (leave func(), err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for {
		// Check after every wait, because a newer token may have opened the gate in the meantime.
		if err := t.gate.Check(c); err != nil {
			return nil, err
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if !t.writing && (c.Shared || t.readers == 0) {
			return t.enter(c), nil
		}
		t.wait(ctx)
	}
}

func (t *Turn) enter(c fence.Claim) (leave func()) {
	if c.Shared {
		t.readers++
	} else {
		t.writing = true
	}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if c.Shared {
			t.readers--
		} else {
			t.writing = false
		}
		if t.left != nil {
			close(t.left)
			t.left = nil
		}
	}
}

// wait releases the mutex until a claim leaves or ctx ends.
func (t *Turn) wait(ctx context.Context) {
	if t.left == nil {
		t.left = make(chan struct{})
	}
	left := t.left
	t.mu.Unlock()
	defer t.mu.Lock()
	select {
	case <-left:
	case <-ctx.Done():
	}
}
