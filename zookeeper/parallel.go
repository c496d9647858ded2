package zookeeper

import (
	"cmp"
	"sync"
)

// fanOut bounds the requests that a session has under way for long lists of them. A server
// slows all its clients down when it has 1,000.
const fanOut = 128

// sideBySide runs do for 0 to n-1, and returns the first of their errors. Calls may nest: one that
// finds no lane free does the work itself.
func (s *session) sideBySide(n int, do func(i int) error) error {
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		if i == n-1 || !s.takeLane() {
			errs[i] = do(i)
			continue
		}
		all.Go(func() {
			errs[i] = do(i)
			<-s.lanes
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

func (s *session) takeLane() bool {
	select {
	case s.lanes <- struct{}{}:
		return true
	default:
		return false
	}
}
