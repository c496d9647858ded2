// Package report delivers log records and events to the user's Logger and Observer, in the same way
// on every store. A callback that is slow or stuck does not hold up leases.
package report

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"example.com/redlock/backend"
)

// WatchEvery is the longest time between two looks at the clock by a backend that has leases.
// Timers stand still while the computer is suspended, so only such a look reveals a suspension.
const WatchEvery = time.Second

// Reporter stands between a backend and the user's callbacks. Make it with New.
type Reporter struct {
	// Logger does not wait for the user's handler, and holds repeated messages back.
	Logger *slog.Logger

	observer func(backend.Event)
	handler  queuedHandler
	events   *outbox[backend.Event]

	// mu guards the fields below, and the state of each LongWait.
	mu sync.Mutex
	// longWaiters counts the callers that have waited for longer than LongAfter, and the tries that wait.
	longWaiters map[waitKey]int
	// endedOverloads has the locks whose overloads have ended last, oldest first.
	endedOverloads []endedOverload
}

// New returns a Reporter. A nil logger is slog.Default(), and observer may be nil.
func New(logger *slog.Logger, observer func(backend.Event)) *Reporter {
	handler := newQueuedHandler(cmp.Or(logger, slog.Default()).Handler())
	return &Reporter{
		Logger:      slog.New(handler),
		observer:    observer,
		handler:     handler,
		events:      &outbox[backend.Event]{deliver: observer, limit: maxEvents},
		longWaiters: make(map[waitKey]int),
	}
}

// Observed reports whether there is an Observer.
func (r *Reporter) Observed() bool { return r.observer != nil }

// Event delivers e as redlock.Observer promises. EventAttemptLost runs the Observer at once, so it
// must come from the goroutine of the call, with no lock held. All others are queued, and may be
// dropped. Trace and the other methods deliver the events that must not be.
func (r *Reporter) Event(e backend.Event) {
	if r.observer == nil {
		return
	}
	if e.Kind == backend.EventAttemptLost {
		r.observer(e)
		return
	}
	r.events.put(e)
}

// Suspended tells the Logger and the Observer that the computer was suspended for d.
func (r *Reporter) Suspended(d time.Duration) {
	r.Logger.Warn("redlock: the machine was suspended", "for", d)
	r.Event(backend.Event{Kind: backend.EventSuspended, Took: d})
}

// Flush waits until both queues are empty. It gives up when ctx ends, or after a second for each.
func (r *Reporter) Flush(ctx context.Context) {
	r.events.flush(ctx)
	r.handler.flush(ctx)
}
