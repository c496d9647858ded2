package wait

import (
	"sync"
	"time"
)

// Parallel calls work for 0 to n-1 in parallel, and waits for all calls. If one of them panics or ends its
// goroutine, as a user's callback may, the same then happens to the caller.
func Parallel(n int, work func(i int)) {
	outcomes := make([]outcome[struct{}], n)
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() { outcomes[i].record(func() { work(i) }) })
	}
	calls.Wait()
	for _, o := range outcomes {
		o.replay()
	}
}

// AfterFunc is like time.AfterFunc, but stop waits for work if that has begun. If work panics or ends its
// goroutine, abort is called at once, and the same happens later to the caller of stop. Call stop exactly once.
func AfterFunc(d time.Duration, work, abort func()) (stop func()) {
	var o outcome[struct{}]
	done := make(chan struct{})
	timer := time.AfterFunc(d, func() {
		defer func() {
			if !o.returned {
				abort()
			}
			close(done)
		}()
		o.record(work)
	})
	return func() {
		if !timer.Stop() {
			<-done
			o.replay()
		}
	}
}

// record calls work, and notes how it ends.
func (o *outcome[T]) record(work func()) {
	defer func() { o.panicked = recover() }()
	work()
	o.returned = true
}
