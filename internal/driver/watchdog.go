package driver

import (
	"context"
	"sync"
	"time"

	"example.com/redlock/internal/shared/wait"
)

const (
	// minPatience is how long a connection that owes an answer may be silent before it is checked. It
	// allows for one retransmission by TCP.
	minPatience = 300 * time.Millisecond
	// Each false alarm doubles the patience, up to maxDoublings times. They are forgotten after falseAlarmMemory without one.
	maxDoublings     = 4
	falseAlarmMemory = time.Minute
	// checkTimeout bounds a check, including its lookup, handshakes and login.
	checkTimeout = 6 * time.Second
	// Once the new connection has answered, the old one gets as long again, within these limits.
	minLastChance = 100 * time.Millisecond
	maxLastChance = 2 * time.Second
)

// Watched is a connection, as a Watchdog sees it.
type Watched interface {
	// Received returns a number that changes whenever something arrives on the connection.
	Received() uint64
	// Check opens a new connection. If the answer there suggests that this connection should have
	// answered too, it calls staysSilent, which blocks for a moment. If that returns true, Check gives
	// this connection up, so that its requests fail and are repeated.
	Check(ctx context.Context, staysSilent func() bool)
}

// Watchdog detects connections that the network has dropped silently, sooner than a timeout could. To
// distinguish a dead connection from a slow server, it compares the connection with a new one. It runs one
// check at a time and waits longer after each false alarm, so that a slow server gets few extra
// connections. The zero value is ready for use, and it is safe for concurrent use.
type Watchdog struct {
	mu sync.Mutex // guards what follows
	// checked is closed when the running check ends. It is nil if none runs.
	checked        chan struct{}
	doublings      int
	lastFalseAlarm time.Time
}

// Watch monitors c until stop is called, which should happen when the answer arrives. Calling stop does not
// cancel a running check, because connecting may take longer than any one request waits. Ending lifeCtx
// does cancel it.
func (w *Watchdog) Watch(lifeCtx context.Context, c Watched) (stop func()) {
	stopped := make(chan struct{})
	silentSince, received := time.Now(), c.Received()
	timer := time.AfterFunc(minPatience, func() {
		for lifeCtx.Err() == nil && !isClosed(stopped) {
			if now := c.Received(); now != received {
				silentSince, received = time.Now(), now
			}
			wait, other := w.beginCheck(silentSince)
			if wait > 0 {
				select {
				case <-time.After(wait):
				case <-other:
				case <-stopped:
				case <-lifeCtx.Done():
				}
				continue
			}
			dead := runCheck(lifeCtx, c, received)
			w.endCheck(dead)
			if dead {
				return
			}
		}
	})
	return func() {
		timer.Stop()
		close(stopped)
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// beginCheck returns 0 if the caller must check its connection now, and then call endCheck. Otherwise
// the caller asks again after wait, or when other is closed.
func (w *Watchdog) beginCheck(silentSince time.Time) (wait time.Duration, other <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.checked != nil {
		return checkTimeout, w.checked
	}
	if time.Since(w.lastFalseAlarm) > falseAlarmMemory {
		w.doublings = 0
	}
	waited := min(time.Since(silentSince), time.Since(w.lastFalseAlarm))
	if patience := minPatience << w.doublings; waited < patience {
		return patience - waited, nil
	}
	w.checked = make(chan struct{})
	return 0, nil
}

func (w *Watchdog) endCheck(dead bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !dead {
		w.doublings = min(w.doublings+1, maxDoublings)
		w.lastFalseAlarm = time.Now()
	}
	close(w.checked)
	w.checked = nil
}

// runCheck reports whether c was given up. received is its count from the start of its silence.
func runCheck(lifeCtx context.Context, c Watched, received uint64) (dead bool) {
	ctx, cancel := context.WithTimeout(lifeCtx, checkTimeout)
	defer cancel()
	begun := time.Now()
	c.Check(ctx, func() bool {
		if c.Received() != received {
			return false
		}
		if wait.Sleep(lifeCtx, min(max(time.Since(begun), minLastChance), maxLastChance)) {
			dead = c.Received() == received
		}
		return dead
	})
	return dead
}
