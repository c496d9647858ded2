package driver

import (
	"container/list"
	"context"
	"sync"
)

// minCleanupWorkers is well above maxIsolatedFailures. With fewer workers, health.awaitRetry would
// take an outage for failures of single claims, and let them all retry.
const minCleanupWorkers = 4 * maxIsolatedFailures

// workerPool runs the releases that no caller waits for. A release in its queue has no goroutine.
//
// An outage may end thousands of leases within seconds. With a goroutine for each release, a garbage
// collection then fills the processors, and the remaining losses are reported hundreds of milliseconds late.
type workerPool struct {
	maxWorkers int

	mu      sync.Mutex // guards the fields below
	workers int
	// queue holds a *queuedJob for each job that waits for a worker. Workers take from the front.
	queue list.List
}

// queuedJob is a job in the queue.
type queuedJob struct {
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
func (p *workerPool) add(ctx context.Context, end queueEnd, run func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.workers < p.maxWorkers {
		p.workers++
		go p.work(run)
		return
	}
	job := &queuedJob{run: run}
	place := p.queue.PushBack(job)
	if end == atFront {
		p.queue.MoveToFront(place)
	}
	job.stop = context.AfterFunc(ctx, func() {
		p.remove(place)
		run()
	})
}

// work calls run, and then runs the jobs of the queue until that is empty.
func (p *workerPool) work(run func()) {
	for run != nil {
		run()
		run = p.next()
	}
}

// next takes the first job from the queue. If there is none, it counts the worker as ended and returns nil.
func (p *workerPool) next() func() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.queue.Len() > 0 {
		job := p.queue.Remove(p.queue.Front()).(*queuedJob)
		stopped := job.stop()
		if stopped {
			return job.run
		}
	}
	p.workers--
	return nil
}

// remove takes a job out of the queue, unless next has done so.
func (p *workerPool) remove(place *list.Element) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue.Remove(place)
}
