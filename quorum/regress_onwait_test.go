package quorum

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
)

// TestAnOnWaitThatDoesNotReturn, but panics, as a server recovers from, or ends its goroutine,
// as t.FailNow does, leaves no place behind. It would win the name, and renew that for ever.
func TestAnOnWaitThatDoesNotReturn(t *testing.T) {
	for what, leave := range map[string]func(){"panics": func() { panic("callback") }, "exits": runtime.Goexit} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStreet(t, 3)
				held := s.take(s.open(nil), ofTenSeconds)
				b := s.open(nil)
				r := ofTenSeconds
				r.OnWait = func(w backend.Wait) {
					if w.Position >= 0 {
						leave()
					}
				}
				gone := make(chan struct{})
				go func() {
					defer close(gone)
					defer func() { _ = recover() }()
					_, _ = b.Acquire(t.Context(), r)
				}()
				<-gone
				_ = held.Release(t.Context())
				released := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				l, err := s.open(nil).Acquire(ctx, ofTenSeconds)
				if err != nil {
					t.Fatal(err)
				}
				if took := time.Since(released); took > 100*time.Millisecond {
					t.Errorf("the next has the name after %v", took)
				}
				_ = l.Release(t.Context())
			})
		})
	}
}
