package driver

import (
	"container/list"
	"context"
	"sync"
)

// minBacklogWorkers is well above maxIsolatedFailures. With fewer workers, health.awaitRetry would
// take an outage for failures of single claims, and let them all retry.
const minBacklogWorkers = 4 * maxIsolatedFailures

// backlog runs the releases that no caller waits for. A release in its queue has no goroutine.
//
// An outage may end thousands of leases within seconds. With a goroutine for each release, a garbage
// collection then fills the processors, and the remaining losses are reported hundreds of milliseconds late.
type backlog struct {
	maxWorkers int

	mu      sync.Mutex // guards the fields below
	workers int
	// queue holds a *backlogJob for each job that waits for a worker. Workers take from the front.
	queue list.List
}

// backlogJob is a job in the queue.
type backlogJob struct {
	run func()
	// stop prevents the run at the end of the job's context. It returns false if that run has begun.
	stop func() bool
}

// queueEnd says where a job joins the queue.
type queueEnd int

const (
	atFront queueEnd = iota
	atBack
)

// add calls run once, on another goroutine: when a worker takes it, or as soon as ctx ends.
func (b *backlog) add(ctx context.Context, end queueEnd, run func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.workers < b.maxWorkers {
		b.workers++
		go b.work(run)
		return
	}
	job := &backlogJob{run: run}
	place := b.queue.PushBack(job)
	if end == atFront {
		b.queue.MoveToFront(place)
	}
	job.stop = context.AfterFunc(ctx, func() {
		b.remove(place)
		run()
	})
}

// work calls run, and then runs the jobs of the queue until that is empty.
func (b *backlog) work(run func()) {
	for run != nil {
		run()
		run = b.next()
	}
}

// next takes the first job from the queue. If there is none, it counts the worker as ended and returns nil.
func (b *backlog) next() func() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.queue.Len() > 0 {
		job := b.queue.Remove(b.queue.Front()).(*backlogJob)
		stopped := job.stop()
		if stopped {
			return job.run
		}
	}
	b.workers--
	return nil
}

// remove takes a job out of the queue, unless next has done so.
func (b *backlog) remove(place *list.Element) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue.Remove(place)
}
