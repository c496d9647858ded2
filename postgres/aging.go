package postgres

import (
	"slices"
	"time"

	"example.com/redlock/internal/shared/random"
)

// The delay after a failed replacement doubles from minAgingRetry to maxAgingRetry. There is no hurry, because the
// old link works.
const (
	minAgingRetry = time.Second
	maxAgingRetry = time.Minute
)

// aging paces the replacement of links that have reached the pool's lifetime. Such a link stays in use until its
// replacement has logged in, because the password may have expired, or the server may be full.
//
// It is separate from the pool's other logins, so that no request waits for it. pool.mu guards it.
type aging struct {
	// replacing is set during a login.
	replacing bool
	// retry is the delay after the last failed login, and notBefore is when that delay is over.
	retry     time.Duration
	notBefore time.Time
}

// replaceAged starts replacing one link that has exceeded its lifetime, if there is one. It needs no
// timer, because each request calls it. The caller must hold p.mu.
func (p *pool) replaceAged(now time.Time) {
	if p.lifetime <= 0 || p.aging.replacing || now.Before(p.aging.notBefore) || p.opening {
		return
	}
	// A link that is not in use is left to time out. Otherwise a short lifetime would keep the pool from shrinking.
	i := slices.IndexFunc(p.idle, func(l *link) bool {
		lastUse := l.idleSince
		if l.listens {
			lastUse = now
		}
		return lastUse.Sub(l.created) > p.lifetime
	})
	if i < 0 {
		return
	}
	old := p.idle[i]
	p.aging.replacing = true
	p.tasks.start(func() {
		fresh, err := p.source(p.lifeCtx)
		p.update(func() { p.replacedAged(old, fresh, err) })
	})
}

// replacedAged records the result of the login that was to replace old. mu is held.
func (p *pool) replacedAged(old *link, fresh session, err error) {
	if err != nil {
		retry := min(max(2*p.aging.retry, minAgingRetry), maxAgingRetry)
		p.aging = aging{retry: retry, notBefore: time.Now().Add(retry - random.N(retry/2))}
		return
	}
	p.aging = aging{}
	if old.retired { // another link may have taken its place
		p.tasks.start(func() { fresh.end(false) })
		return
	}
	old.retired = true
	p.add(fresh, old.generation)
}
