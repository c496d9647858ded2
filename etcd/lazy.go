package etcd

import (
	"context"
	"sync"
)

// lazy is a value that callers share. It is opened at the first use, and again after it has ended.
type lazy[T interface{ ended() bool }] struct {
	open func() (T, error)

	mu   sync.Mutex // guards last
	last *opening[T]
}

// opening is one call of open. Its results may be read when done is closed.
type opening[T any] struct {
	done  chan struct{}
	value T
	err   error
}

// get returns the value, and opens it if necessary. If ctx ends, open continues, so that a caller that gives up does
// not make the others fail.
func (r *lazy[T]) get(ctx context.Context) (none T, err error) {
	o := r.latest()
	select {
	case <-o.done:
		return o.value, o.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// peek is like get, but does not wait for the value to open.
func (r *lazy[T]) peek() (none T, open bool) {
	o := r.latest()
	select {
	case <-o.done:
		return o.value, o.err == nil
	default:
		return none, false
	}
}

func (r *lazy[T]) latest() *opening[T] {
	r.mu.Lock()
	defer r.mu.Unlock()
	if o := r.last; o != nil {
		select {
		case <-o.done:
			if o.err == nil && !o.value.ended() {
				return o
			}
		default:
			return o
		}
	}
	o := &opening[T]{done: make(chan struct{})}
	r.last = o
	go func() {
		defer close(o.done)
		o.value, o.err = r.open()
	}()
	return o
}
