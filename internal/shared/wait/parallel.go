package wait

import (
	"runtime"
	"sync"
	"time"
)

// Parallel calls work for 0 to n-1, at most width at a time, and waits for all calls. If one of them panics or
// ends its goroutine, as a user's callback may, the same then happens to the caller.
func Parallel(n, width int, work func(i int)) {
	outcomes := make([]outcome[struct{}], n)
	running := make(chan struct{}, width)
	var calls sync.WaitGroup
	for i := range n {
		running <- struct{}{}
		calls.Go(func() {
			defer func() { <-running }()
			growStack()
			outcomes[i].record(func() { work(i) })
		})
	}
	calls.Wait()
	for _, o := range outcomes {
		o.replay()
	}
}

// growStack gives a new goroutine enough stack for an acquisition or a release. Growing a stack copies all its frames,
// so growing it step by step during those calls would take a fifth of the CPU time of a large set.
//
//go:noinline
func growStack() {
	var frame [6 << 10]byte
	runtime.KeepAlive(&frame)
}

// Each is Parallel for all items at once.
func Each[T any](items []T, do func(T)) {
	Parallel(len(items), len(items), func(i int) { do(items[i]) })
}

// Map is Each with results, which are in the order of the items.
func Map[T, R any](items []T, do func(T) R) []R {
	results := make([]R, len(items))
	Parallel(len(items), len(items), func(i int) { results[i] = do(items[i]) })
	return results
}

// Go calls work on another goroutine, and join waits for it. If work panics or ends its goroutine, abort is called
// at once, and the same happens later to the caller of join.
func Go(work, abort func()) (join func()) {
	run, join := joinable(work, abort)
	go run()
	return join
}

// AfterFunc is like Go, but calls work after d. stop cancels that, or waits for work if it has begun. Call stop
// exactly once.
func AfterFunc(d time.Duration, work, abort func()) (stop func()) {
	run, join := joinable(work, abort)
	timer := time.AfterFunc(d, run)
	return func() {
		if !timer.Stop() {
			join()
		}
	}
}

func joinable(work, abort func()) (run, join func()) {
	var o outcome[struct{}]
	done := make(chan struct{})
	run = func() {
		defer func() {
			if !o.returned {
				abort()
			}
			close(done)
		}()
		o.record(work)
	}
	return run, func() {
		<-done
		o.replay()
	}
}

// record calls work, and notes how it ends.
func (o *outcome[T]) record(work func()) {
	defer func() { o.panicked = recover() }()
	work()
	o.returned = true
}
