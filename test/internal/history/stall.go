package history

import (
	"context"
	"time"
)

const (
	// lookEvery is how often a process notes that it runs.
	lookEvery = 100 * time.Millisecond
	// minStall is how late a look must be to count as a stall.
	minStall = 50 * time.Millisecond
)

// WatchStalls records when this process stood still, until ctx ends. A busy or virtual machine
// does that to processes, and it says nothing of the lock.
func (r *Recorder) WatchStalls(ctx context.Context, actor string) {
	due := Now() + lookEvery
	for {
		select {
		case <-time.After(lookEvery):
		case <-ctx.Done():
			return
		}
		now := Now()
		if late := now - due; late >= minStall {
			r.Record(Event{At: now, Kind: Stalled, Actor: actor, Lasted: late})
		}
		due = now + lookEvery
	}
}
