package zookeeper

import (
	"cmp"
	"sync"
)

// fanOut limits the concurrent requests of a session's bulk operations. A server throttles all its
// clients once it has 1,000 outstanding requests.
const fanOut = 128

// parallel runs do for 0 to n-1, and returns the first of their errors. Calls may nest: one that
// finds no worker free does the work itself.
func (s *session) parallel(n int, do func(i int) error) error {
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		// The caller does the last one itself, since it would only wait.
		inBackground := i < n-1 && s.tryTakeWorker()
		if !inBackground {
			errs[i] = do(i)
			continue
		}
		all.Go(func() {
			errs[i] = do(i)
			<-s.workers
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

func (s *session) tryTakeWorker() bool {
	select {
	case s.workers <- struct{}{}:
		return true
	default:
		return false
	}
}
