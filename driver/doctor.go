package driver

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/option"
)

// briefTTL is that of a second rehearsal, on a store that refuses the default TTL.
const briefTTL = 2 * time.Second

// Doctor implements backend.Backend. If the store finds itself well, Doctor rehearses a lock on a
// name of its own, because a server that answers may still refuse or hold up a write.
func (b *Backend) Doctor(ctx context.Context) ([]backend.Finding, error) {
	if err := context.Cause(b.closing); err != nil {
		return nil, b.failure(ctx, "doctor", "", err)
	}
	bounded, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	findings, err := b.store.Doctor(bounded)
	if err == nil {
		rehearsal := b.checkRehearsal(ctx)
		findings, err = append(findings, rehearsal), rehearsal.Err
	}
	if err != nil && !isOutage(err) {
		err = unavailable{err}
	}
	return findings, b.explain(ctx, "doctor", "", err)
}

func (b *Backend) checkRehearsal(ctx context.Context) backend.Finding {
	limits := b.Limits()
	ttl := cmp.Or(b.cfg.ttl, option.DefaultTTL(limits))
	f := backend.Finding{Node: b.store.Name(), Check: "lock", Severity: backend.SeverityOK, Text: "one was taken, renewed and released"}
	err := b.rehearse(ctx, ttl)
	if brief := max(briefTTL, limits.MinTTL); errors.Is(err, backend.ErrBadOption) && brief < ttl {
		f.Severity, f.Text, f.Remedy = backend.SeverityWarning, err.Error(), "give every lock a shorter TTL, or allow this one"
		err = b.rehearse(ctx, brief)
	}
	if err != nil {
		f.Severity, f.Text, f.Err = backend.SeverityFailure, err.Error(), err
		f.Remedy = "check that the server can commit a write, and that this user may make one"
	}
	return f
}

// rehearse takes, renews and releases a lease. The Observer hears nothing of it.
func (b *Backend) rehearse(ctx context.Context, ttl time.Duration) error {
	r := backend.Request{Name: "redlock-doctor-" + rand.Text(), TTL: ttl, Owner: "redlock doctor", NoWait: true, NoRenew: true, Wait: askLimit}
	a := &attempt{op: "acquire", newClaim: b.store.Claim, rehearses: true, lane: holders} // a queue of callers says nothing of the store
	l, err := b.take(ctx, a, r)
	if err != nil {
		return stepError("take", err)
	}
	err = retry(ctx, askLimit, l.Extend)
	return cmp.Or(stepError("renew", err), stepError("release", l.Release(ctx)))
}

// stepError words the failure of a step by its cause, so that it is final or an outage as that is.
func stepError(step string, err error) error {
	failure, failed := errors.AsType[*backend.QuorumError](err)
	if !failed {
		return err
	}
	cause := oneline.Join(failure.Reasons...)
	if len(failure.Votes) > 0 && failure.Votes[0].Err != nil {
		cause = failure.Votes[0].Err
	}
	return fmt.Errorf("cannot %s a lock: %w", step, worded(cause))
}
