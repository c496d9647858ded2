package driver

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/option"
)

// fallbackTTL is the TTL of a second test lock, on a store that refuses the default TTL.
const fallbackTTL = 2 * time.Second

// testLockWait allows for a store that needs two slow handshakes in a row for its first lock, as ZooKeeper does.
const testLockWait = 7 * time.Second

// Doctor implements engine.Backend. If the store's own checks pass, Doctor also acquires a test
// lock, because a server that answers may still refuse or hold up a write.
func (b *Backend) Doctor(ctx context.Context) ([]backend.Finding, error) {
	if err := context.Cause(b.closing); err != nil {
		return nil, b.opError(ctx, "doctor", "", err)
	}
	bounded := b.health.withTimeout(ctx, adminTimeout)
	defer bounded.stop()
	findings, err := b.store.Doctor(bounded)
	if err == nil {
		locking := b.checkLocking(ctx)
		findings = append(findings, locking)
		err = locking.Err
	}
	// Every failure of Doctor is an ErrNoQuorum. opError makes one of an outage, but not of a final error.
	if err != nil && !isOutage(err) {
		err = noQuorumError{err}
	}
	return findings, b.opErrorOrNil(ctx, "doctor", "", err)
}

// checkLocking returns the finding on whether a lock with the default TTL works. If the store refuses
// only that TTL, and a shorter one works, the finding is a warning.
func (b *Backend) checkLocking(ctx context.Context) backend.Finding {
	limits := b.Limits()
	ttl := cmp.Or(b.cfg.TTL, option.DefaultTTL(limits))
	shortTTL := max(fallbackTTL, limits.MinTTL)
	f := backend.Finding{Node: b.store.Name(), Check: "lock", Severity: backend.SeverityOK, Text: "a test lock was acquired, renewed and released"}
	err := b.runTestLock(ctx, ttl)
	if errors.Is(err, lockerr.ErrBadOption) && shortTTL < ttl {
		f.Severity = backend.SeverityWarning
		f.Text = err.Error()
		f.Remedy = "give every lock a shorter TTL"
		err = b.runTestLock(ctx, shortTTL)
	}
	if err != nil {
		f.Severity = backend.SeverityFailure
		f.Text = err.Error()
		f.Err = err
		f.Remedy = testLockRemedy(err)
	}
	return f
}

// testLockRemedy returns an empty string for other errors than these, because only the store knows their remedy.
func testLockRemedy(err error) string {
	switch {
	case errors.Is(err, lockerr.ErrNotPermitted):
		return "check that this user has permission to write the locks"
	case isOutage(err):
		return "check whether the server's writes are waiting for its disk, a synchronous standby or other members"
	}
	return ""
}

// runTestLock acquires, extends and releases a lock with a random name. The Observer does not see it.
func (b *Backend) runTestLock(ctx context.Context, ttl time.Duration) error {
	r := contract.Request{
		Name:    "redlock-doctor-" + rand.Text(),
		TTL:     ttl,
		Owner:   "redlock doctor",
		NoWait:  true,
		NoRenew: true,
		Wait:    testLockWait,
	}
	// The test skips the limiter's queue, because a queue of callers says nothing about the store.
	a := &attempt{backend: b, op: "acquire", quiet: true, newClaim: b.store.Claim, class: classUnlimited}
	l, err := a.acquire(ctx, r)
	if err != nil {
		return testLockError("acquire", err)
	}
	extendErr := b.health.retry(ctx, adminTimeout, l.Extend)
	releaseErr := l.Release(ctx)
	return cmp.Or(testLockError("renew", extendErr), testLockError("release", releaseErr))
}

// testLockError names the step of the test lock that has failed with err, and returns nil for nil.
// It wraps the store's own error in place of the QuorumError, so that isOutage judges the cause.
func testLockError(step string, err error) error {
	failure, ok := errors.AsType[*backend.QuorumError](err)
	if !ok {
		return err
	}
	cause := oneline.Join(failure.Reasons...)
	if len(failure.Votes) > 0 && failure.Votes[0].Err != nil {
		cause = failure.Votes[0].Err
	}
	return fmt.Errorf("cannot %s a lock: %w", step, rewordTimeout(cause, nil))
}
