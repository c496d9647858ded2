package driver

import (
	"context"
	"fmt"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/shared/wait"
)

// Backend is the engine of a Locker on a Store. Make it with New.
type Backend struct {
	store    Store
	cfg      Config
	limiter  *limiter
	cleanups *workerPool
	health   *health
	// knownOutage is used only with FailFast.
	knownOutage knownOutage
	readOnly    readOnlyWatch
	clock       *hostclock.Clock
	report      *report.Reporter
	// uncount removes the backend from the count of open Lockers.
	uncount func()

	// waits ends, with ErrClosed, at EndWaits or when Close starts. Attempts fail then.
	waits    context.Context
	endWaits context.CancelCauseFunc
	// closing ends, with ErrClosed, when Close starts. No renewal starts then.
	closing      context.Context
	startClosing context.CancelCauseFunc
	// closed ends, with ErrClosed, when Close stops waiting for inFlight. That cancels the releases
	// and renewals that are left.
	closed     context.Context
	markClosed context.CancelCauseFunc

	// mu makes sure that track adds nothing to inFlight once closing has ended. No other lock is
	// taken under it.
	mu sync.Mutex
	// inFlight counts the work that Close waits for: attempts and releases.
	inFlight sync.WaitGroup
}

var _ engine.Backend = (*Backend)(nil)

// New returns a Backend that takes ownership of s. It does not contact the store.
func New(s Store, c Config) *Backend {
	b := &Backend{
		store:  s,
		cfg:    c,
		clock:  hostclock.New(),
		report: report.New(c.Logger, c.observer),
	}
	b.readOnly.connectWait = c.common.ConnectWait
	b.readOnly.failFast = c.failFast
	b.uncount = b.report.CountLocker(s.Name())
	b.health = newHealth(b.report, s.Name())
	b.health.logins = c.logins
	b.health.otherProbes.redialer, _ = s.(Redialer)
	maxTries := max(c.MaxTries, 1)
	b.limiter = newLimiter(maxTries, b.health)
	b.cleanups = &workerPool{maxWorkers: max(followUpFactor*maxTries, minCleanupWorkers)}
	b.closing, b.startClosing = context.WithCancelCause(context.Background())
	b.waits, b.endWaits = context.WithCancelCause(b.closing)
	b.closed, b.markClosed = context.WithCancelCause(context.Background())
	return b
}

// NewLocker returns a Locker that uses s. It takes ownership of s even if it returns an error.
func NewLocker(s Store, c Config) (*redlock.Locker, error) {
	b := New(s, c)
	lk, err := hidden.NewLocker(b, &redlock.Options{TTL: c.TTL, Owner: c.owner})
	if err != nil {
		b.cfg.Authenticator = nil // the caller keeps it
		return nil, oneline.Join(err, b.Close(context.Background()))
	}
	return lk, nil
}

// CheckName returns an error unless name has 1 to 512 bytes.
func (b *Backend) CheckName(name string) error { return option.CheckName(name) }

// Limits implements engine.Backend.
func (b *Backend) Limits() backend.Limits {
	limits := b.store.Limits()
	limits.MaxTTL = min(limits.MaxTTL, b.cfg.MaxTTL)
	return limits
}

// now returns the time that leases are measured in. It first checks whether the machine was
// suspended, so that the time asleep counts against them.
func (b *Backend) now() monotime.Instant {
	if slept := b.clock.Check(); slept > 0 {
		b.report.Suspended(slept)
	}
	return b.clock.Now()
}

// track registers a call that Close must wait for. The call ends with b.inFlight.Done. Once Close
// has started, track registers nothing and returns ErrClosed.
func (b *Backend) track() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := context.Cause(b.closing); err != nil {
		return err
	}
	b.inFlight.Add(1)
	return nil
}

// EndWaits implements engine.Backend.
func (b *Backend) EndWaits() { b.endWaits(lockerr.ErrClosed) }

// closeTimeout is how long Close waits for the work in flight. A claim that is left expires after its TTL.
const closeTimeout = 2 * time.Second

// Close implements engine.Backend.
func (b *Backend) Close(ctx context.Context) error {
	b.mu.Lock()
	alreadyClosing := b.closing.Err() != nil
	b.startClosing(lockerr.ErrClosed)
	b.mu.Unlock()
	if alreadyClosing {
		return nil
	}
	b.uncount()

	waitCtx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	finished := wait.Group(waitCtx, &b.inFlight)
	var err error
	if !finished && ctx.Err() != nil { // our own closeTimeout is no error
		err = fmt.Errorf("redlock: close: operations have not finished: %w", ctx.Err())
	}
	b.markClosed(lockerr.ErrClosed)
	err = oneline.Join(err, b.store.Close(ctx))
	if b.cfg.Authenticator != nil {
		b.cfg.Authenticator.Close()
	}
	b.health.close()
	b.report.Flush(ctx)
	return err
}

// Reporter implements engine.Backend.
func (b *Backend) Reporter() (*report.Reporter, report.Clock) { return b.report, b.clock }

// InOutage reports whether the store is known to be unavailable, without asking it. A Locker uses it to
// tell an outage from an overloaded lock.
func (b *Backend) InOutage() bool { return b.health.currentFailure() != nil }
