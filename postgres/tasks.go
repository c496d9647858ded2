package postgres

import (
	"context"
	"sync"
)

// tasks is like a sync.WaitGroup, but goroutines may be started at any time, even during wait.
type tasks struct {
	mu      sync.Mutex // guards what follows
	running int
	// over is closed when running has fallen to 0.
	over chan struct{}
}

func (t *tasks) start(do func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.running == 0 {
		t.over = make(chan struct{})
	}
	t.running++
	go func() {
		defer t.done()
		do()
	}()
}

func (t *tasks) done() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running--
	if t.running == 0 {
		close(t.over)
	}
}

func (t *tasks) wait(ctx context.Context) {
	t.mu.Lock()
	over := t.over
	t.mu.Unlock()
	if over == nil {
		return
	}
	select {
	case <-over:
	case <-ctx.Done():
	}
}
