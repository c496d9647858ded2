package driver

import (
	"context"
	"sync"
	"time"
)

const (
	// confirmOutage is how long a call with FailFast retries after its first failure. One failure may
	// only be a broken connection, or one member of a cluster that the store is about to leave.
	confirmOutage = 250 * time.Millisecond
	// checkWait is how long after the start of an outageCheck callers wait for its result.
	checkWait = 250 * time.Millisecond
	// outageMemory is how long a failure counts as evidence that the store is still down.
	outageMemory = 4 * time.Second
)

// knownOutage lets calls with FailFast return at once after one of them has found the store down. They
// share one read in the background instead of each waiting for a timeout, and leave nothing to undo.
type knownOutage struct {
	mu sync.Mutex // guards the fields below
	// err is the latest failure, or nil if the store has answered since.
	err      error
	failedAt time.Time
	// answeredAt is when the store last answered a try.
	answeredAt time.Time
	// check is nil unless one is running.
	check *outageCheck
}

// outageCheck is a read that finds out whether the store is back.
type outageCheck struct {
	start time.Time
	done  chan struct{}
}

// recordLocked notes the result of a request. The caller holds mu.
func (k *knownOutage) recordLocked(err error) {
	k.err = nil
	if isOutage(err) {
		k.err = err
		k.failedAt = time.Now()
	}
}

// failsFast reports whether FailFast ends a call whose request has met the outage err. firstFailure is
// when the first of its failures in a row ended, and sent is when this request began. ctx is the caller's.
func (b *Backend) failsFast(ctx context.Context, firstFailure, sent time.Time, err error) bool {
	if !b.cfg.failFast || ctx.Err() != nil || time.Since(firstFailure) < confirmOutage {
		return false
	}
	b.knownOutage.mu.Lock()
	defer b.knownOutage.mu.Unlock()
	if b.knownOutage.answeredAt.After(sent) {
		return false // the store is only busy
	}
	b.knownOutage.recordLocked(err)
	return true
}

// forgetOutage is called when the store has answered a try. A store that is busy, or has trouble with
// one name, may be late for every outageCheck, and must not fail the other calls.
func (b *Backend) forgetOutage() {
	if !b.cfg.failFast {
		return
	}
	b.knownOutage.mu.Lock()
	defer b.knownOutage.mu.Unlock()
	b.knownOutage.err = nil
	b.knownOutage.answeredAt = time.Now()
}

// stillDown returns the store's last failure if FailFast has just ended another call, and a read of
// name gets no prompt answer either. Otherwise it returns nil.
func (b *Backend) stillDown(ctx context.Context, name string) error {
	if !b.cfg.failFast {
		return nil
	}
	check := b.joinOutageCheck(name)
	if check == nil {
		return nil
	}
	select {
	case <-check.done:
	case <-time.After(checkWait - time.Since(check.start)):
	case <-ctx.Done():
	}
	b.knownOutage.mu.Lock()
	defer b.knownOutage.mu.Unlock()
	return b.knownOutage.err
}

// joinOutageCheck returns the running check, or starts one. It returns nil if no outage is known.
func (b *Backend) joinOutageCheck(name string) *outageCheck {
	k := &b.knownOutage
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.err == nil {
		return nil
	}
	if k.check != nil || time.Since(k.failedAt) > outageMemory {
		return k.check
	}
	if err := b.track(); err != nil {
		return nil
	}
	k.check = &outageCheck{start: time.Now(), done: make(chan struct{})}
	go b.runOutageCheck(name)
	return k.check
}

// runOutageCheck outlasts its callers, so that a store that is slower than checkWait is found to be back, too.
func (b *Backend) runOutageCheck(name string) {
	defer b.inFlight.Done()
	err := b.health.callWithTimeout(b.closing, adminTimeout/2, func(ctx context.Context) error {
		_, err := b.store.Inspect(ctx, name)
		return err
	})
	k := &b.knownOutage
	k.mu.Lock()
	defer k.mu.Unlock()
	k.recordLocked(err)
	close(k.check.done)
	k.check = nil
}

// retryOrFailFast is health.retry, except that FailFast ends it as it ends an attempt.
func (b *Backend) retryOrFailFast(ctx context.Context, timeout time.Duration, request requestFunc) error {
	retryCtx, stop := context.WithCancel(ctx)
	defer stop()
	var firstFailure time.Time
	return b.health.retry(retryCtx, timeout, func(requestCtx context.Context) error {
		sent := time.Now()
		err := request(requestCtx)
		if firstFailure.IsZero() {
			firstFailure = time.Now()
		}
		if isOutage(err) && b.failsFast(ctx, firstFailure, sent, err) {
			stop()
		}
		return err
	})
}
