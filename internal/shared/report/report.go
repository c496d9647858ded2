// Package report tells the user's Logger and Observer what happens, alike on every store.
package report

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"example.com/redlock/backend"
)

// WatchEvery is how often a backend with leases looks at the clock at least. Timers stand still
// while the machine is suspended, so only a look tells that it was.
const WatchEvery = time.Second

// Reporter stands between a backend and the user's callbacks. Make it with New.
type Reporter struct {
	// Logger does not wait for the user's handler.
	Logger *slog.Logger

	observer func(backend.Event)
	records  *outbox[slog.Record]
	events   *outbox[backend.Event]

	mu   sync.Mutex     // guards long, and the state of each LongWait
	long map[string]int // by name: how many have waited for long
}

// New returns a Reporter. A nil logger is slog.Default(), and observer may be nil.
func New(logger *slog.Logger, observer func(backend.Event)) *Reporter {
	handler := newQueuedHandler(cmp.Or(logger, slog.Default()).Handler())
	return &Reporter{
		Logger: slog.New(handler), observer: observer, records: handler.records,
		events: &outbox[backend.Event]{deliver: observer, most: maxEvents}, long: make(map[string]int),
	}
}

// Observed reports whether anybody hears of events.
func (r *Reporter) Observed() bool { return r.observer != nil }

// Event keeps the promise of redlock.Observer. The events of a call run the Observer at once, so
// they must come from the goroutine of that call, with no lock held. All others are queued.
func (r *Reporter) Event(e backend.Event) {
	if r.observer == nil {
		return
	}
	switch e.Kind {
	case backend.EventAcquired, backend.EventAttemptLost, backend.EventReleased:
		r.observer(e)
	default:
		r.events.put(e)
	}
}

// Suspended says that the machine was suspended for d.
func (r *Reporter) Suspended(d time.Duration) {
	r.Logger.Warn("redlock: the machine was suspended", "for", d)
	r.Event(backend.Event{Kind: backend.EventSuspended, Took: d})
}

// Flush waits until all is delivered, up to ctx and a second for each callback.
func (r *Reporter) Flush(ctx context.Context) {
	r.events.flush(ctx)
	r.records.flush(ctx)
}
