package wait

import (
	"runtime"
	"sync/atomic"
	"testing"
)

// With a width of one, a call that kept its place would block the rest for ever.
func TestParallelFinishesTheOtherCallsBeforeItEndsLikeTheFailedOne(t *testing.T) {
	for name, c := range map[string]struct {
		end  func()
		want any
	}{
		"panic":  {func() { panic("callback") }, "callback"},
		"Goexit": {runtime.Goexit, nil},
	} {
		t.Run(name, func(t *testing.T) {
			var calls atomic.Int32
			var returned bool
			recovered := make(chan any)
			go func() {
				defer func() { recovered <- recover() }()
				Parallel(3, 1, func(i int) {
					if before := calls.Add(1) - 1; int(before) != i {
						t.Errorf("call %d began after %d others", i, before)
					}
					if i == 0 {
						c.end()
					}
				})
				returned = true
			}()
			if got := <-recovered; got != c.want || returned || calls.Load() != 3 {
				t.Errorf("recovered %v, returned %t, %d calls; want %v, false and 3", got, returned, calls.Load(), c.want)
			}
		})
	}
}
