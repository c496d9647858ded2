package postgres

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"example.com/redlock/internal/driver"
)

// Package driver slows its retries down in an outage, but the first request of each call goes straight to the pool. So
// the pool rests between two logins, which bounds the cost of an outage however many calls begin. Meanwhile, requests
// get the error of the last login.

const (
	// maxRest is the longest result of restAfter.
	maxRest = 3 * time.Second
	// shortestIdleTimeout is the earliest time at which a healthy server or proxy closes an idle connection.
	shortestIdleTimeout = time.Second
	// maxFailureGap is the longest time between two failures of one series.
	maxFailureGap = time.Minute
)

var errHungUp = errors.New("the server has closed the connection")

// restAfter returns the time between two logins once they have been failing for d. As the interval of package driver's
// probes does, it prolongs an outage by at most a tenth.
func restAfter(d time.Duration) time.Duration { return min(d/10, maxRest) }

// failureSeries is a series of failed logins. A link that breaks or is read-only counts too, because its replacement
// may fare no better. pool.mu guards it.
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

// restEnd returns when the next login may begin, in an outage that began at the given time.
func (f *failureSeries) restEnd(since time.Time) time.Time {
	return f.began.Add(min(restAfter(max(f.began.Sub(since), 0)), f.limit))
}

// recordAnswer records that l has served a request. mu is held.
func (p *pool) recordAnswer(l *link) {
	l.worked = true
	p.failures.served(l)
	if time.Since(l.created) >= maxRest {
		p.drops.served(l)
	}
}

// recordLoss records that l has become unusable. An idle timeout counts as a drop only if it makes a waiter log in all
// the time. mu is held.
func (p *pool) recordLoss(l *link) {
	age := time.Since(l.created)
	brief := age < shortestIdleTimeout || age < maxRest && p.demand.waiters.Load() > 0
	p.recordFailure(l.created, cmp.Or(l.failure, errHungUp), l.worked && l.broken() && brief)
}

// recordFailure records the failure of a login that began at the given time. Any failure continues a series of drops,
// because a link that is dropped very soon works only now and then. mu is held.
func (p *pool) recordFailure(began time.Time, err error, dropped bool) {
	p.failures.add(began, err)
	if dropped || began.Sub(p.drops.began) <= 2*maxRest {
		p.drops.add(began, err)
	}
}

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
	replaces := len(p.suspicions) > 0
	if replaces && p.demand.holders.Load() > 0 { // the next renewal must not meet a dead link
		return time.Time{}
	}
	since := p.failures.since
	if replaces || p.links == 0 { // logins may have failed for long, but the outage began after the last answer
		since = later(since, p.failures.servedAt)
	}
	return later(p.failures.restEnd(since), p.drops.restEnd(p.drops.since))
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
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
		p.failQueue(cmp.Or(p.failures.err, p.drops.err))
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
