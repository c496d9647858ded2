package trial

import (
	"fmt"
	"time"
)

const (
	// tick is how often the machine is sampled.
	tick = 5 * time.Millisecond
	// jitter is how late a timer may fire on an idle machine.
	jitter = 5 * time.Millisecond
)

// Timed calls step and returns its error. It marks the error as inconclusive if the machine has
// meanwhile stalled for a total of slack, which is the delay that correct code can absorb in step.
// Keep set-up outside of step, so that only a stall that could explain the failure excuses it.
func Timed(slack time.Duration, step func() error) error {
	stalled, err := measure(step)
	return judge(err, stalled, slack)
}

func judge(err error, stalled, slack time.Duration) error {
	switch {
	case err == nil:
		return nil
	case stalled < slack:
		return fmt.Errorf("%w (the machine stalled for only %v)", err, stalled)
	}
	return inconclusiveError(fmt.Sprintf("the machine stalled for %v: %v", stalled, err))
}

// measure calls step, and returns for how long this process could not run a goroutine meanwhile.
func measure(step func() error) (stalled time.Duration, err error) {
	done, total := make(chan struct{}), make(chan time.Duration, 1)
	began := time.Now()
	go func() { total <- addUpDelays(began, done) }()
	defer func() { // step may end its goroutine with t.Fatal
		close(done)
		stalled = (<-total).Round(time.Millisecond)
	}()
	return 0, step()
}

// addUpDelays sleeps again and again until done is closed, and returns the total by which it overslept.
func addUpDelays(last time.Time, done <-chan struct{}) (total time.Duration) {
	for running := true; running; {
		select {
		case <-done:
			running = false
		case <-time.After(tick):
		}
		now := time.Now()
		total += max(0, now.Sub(last)-tick-jitter)
		last = now
	}
	return total
}
