package load

import (
	"context"
	"sync"
	"time"
)

// CallersPerSlot is how many callers FanOut starts for each slot, over all processes.
const CallersPerSlot = 20

// fanOut starts this process's part of the callers at once, and measures how long they take.
func (w *worker) fanOut(ctx context.Context) report {
	c := w.Config
	began := time.Now()
	s := w.newService(began)
	var callers sync.WaitGroup
	for i := w.Proc; i < CallersPerSlot*c.holders(); i += c.Procs {
		callers.Go(func() { s.request(ctx, c.Deadlines[i%len(c.Deadlines)], onlyItem) })
	}
	callers.Wait()
	s.found.Took = time.Since(began)
	return s.found
}
