package postgres

import (
	"errors"
	"slices"
	"time"

	"example.com/redlock/driver"
)

// Package driver slows its retries down in an outage, but the first request of each call goes straight to the pool. So
// the pool rests between two logins, which bounds the cost of an outage however many calls begin. Meanwhile, requests
// get the error of the last login.

const (
	// maxRest is the longest result of restAfter.
	maxRest = 3 * time.Second
	// maxFailureGap is the longest time between two failures of one series.
	maxFailureGap = time.Minute
)

var errHungUp = errors.New("the server has closed the connection")

// restAfter returns the time between two logins once they have been failing for d. As the interval of package driver's
// probes does, it prolongs an outage by at most a tenth.
func restAfter(d time.Duration) time.Duration { return min(d/10, maxRest) }

// failureSeries is a series of logins that have not led to a usable link. A link that breaks or is read-only counts
// too, because its replacement may fare no better. pool.mu guards it.
type failureSeries struct {
	// since is when the first login failed.
	since time.Time
	// began is when the latest one began, and err is its error. The rest counts from began, because a login that
	// has timed out has taken long enough.
	began time.Time
	err   error
	// limit caps the rest, and doubles with each failure, because a few failures far apart show no lasting outage.
	limit time.Duration
	// servedAt is when an older link last served a request.
	servedAt time.Time
}

// add records the failure of a login that began at the given time. It ignores a login before the latest one.
func (f *failureSeries) add(began time.Time, err error) {
	if began.Before(f.began) {
		return
	}
	if began.Sub(f.began) > maxFailureGap {
		*f = failureSeries{since: time.Now()}
	}
	f.began, f.err = began, err
	f.limit = min(max(2*f.limit, minRedial), maxRest)
}

// served records that l has served a request. Only a link from a later login ends the series.
func (f *failureSeries) served(l *link) {
	switch {
	case f.isReadOnly(): // such a server also answers changes that write nothing, so this is left to recordWrite
	case l.created.Before(f.began):
		f.servedAt = time.Now()
	default:
		*f = failureSeries{}
	}
}

func (f *failureSeries) isReadOnly() bool { return errors.Is(f.err, errReadOnly) }

// recordWrite tells the pool that the server is not read-only.
func (p *pool) recordWrite() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failures.isReadOnly() {
		p.failures = failureSeries{}
	}
}

// restEnd returns when the next login may begin, unless a request is exempt from the rest. mu is held.
func (p *pool) restEnd() time.Time {
	f := &p.failures
	replaces := len(p.suspicions) > 0
	if replaces && p.demand.holders.Load() > 0 { // the next renewal must not meet a dead link
		return time.Time{}
	}
	failingFor := f.began.Sub(f.since)
	if replaces || p.links == 0 { // logins may have failed for long, but the outage began after the last answer
		failingFor = min(failingFor, f.began.Sub(f.servedAt))
	}
	return f.began.Add(min(restAfter(max(failingFor, 0)), f.limit))
}

// rest returns how much longer the queue must do without a login. It fails the queue if that is too long to wait, and
// no link can serve it. mu is held.
func (p *pool) rest(now time.Time) time.Duration {
	// A lease may depend on a renewal, and a query works on a read-only server.
	isExempt := func(t *linkRequest) bool {
		return t.kind == kindRenewal || t.kind == kindQuery && p.failures.isReadOnly()
	}
	if slices.ContainsFunc(p.queue, isExempt) {
		return 0
	}
	left := p.restEnd().Sub(now)
	if left > maxRedial && !p.canServeQueue() {
		p.failQueue(p.failures.err)
	}
	return max(left, 0)
}

var _ driver.Redialer = (*store)(nil)

func (s *store) NextDial() time.Time {
	p := s.route.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.links > len(p.suspicions) {
		return time.Time{}
	}
	return p.restEnd()
}
