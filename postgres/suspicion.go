package postgres

import (
	"slices"
	"time"
)

const (
	// maxSilence is how long a silent connection is kept if no other can be opened. It is closed eventually,
	// because it may be dead and occupy the slot that a new connection needs, for example in a proxy.
	maxSilence = time.Minute
	// lastChance is how much longer a silent link may take to answer once the server has accepted or refused
	// its replacement. After a stall, the server answers both at about the same time.
	lastChance = 100 * time.Millisecond
	// For replacementWait after the first suspicion, requests wait for the new link instead of using an idle
	// link, on which they would time out if it is dead too. The value is half of the shortest default
	// timeout.
	replacementWait = 500 * time.Millisecond
)

// suspicion records that a link is unresponsive or broken, so all links of its generation may be dead or
// connected to a former primary. However, they may still work, and could not be reopened if the server
// is full or the password has expired. The pool therefore keeps them until it has opened a new link,
// even if that exceeds its capacity.
//
// The functions are called with pool.mu held.
type suspicion struct {
	link  *link
	since time.Time
	// silent is set if the link may still answer.
	silent bool
	// cleared reports whether the suspicion no longer applies, for example because the link has answered.
	cleared func() bool
	// giveUp cancels any request that is still waiting on the link.
	giveUp func()
}

// suspect replaces the links of l's generation as soon as possible, unless cleared returns true first.
func (p *pool) suspect(l *link, cleared func() bool, giveUp func()) {
	p.update(func() {
		p.suspicions = append(p.suspicions, suspicion{link: l, since: time.Now(), silent: true, cleared: cleared, giveUp: giveUp})
	})
}

// suspectOthers replaces the other links of a broken link's generation. While there are claims, those links stay if
// the next login fails. mu is held.
func (p *pool) suspectOthers(broken *link) {
	if p.demand.claims.Load() == 0 {
		p.generation++
		return
	}
	if p.links == 1 { // there are no others, and a new generation would waste a login that has begun
		return
	}
	failedLogins := p.failedLogins
	cleared := func() bool { return p.failedLogins > failedLogins }
	p.suspicions = append(p.suspicions, suspicion{link: broken, since: time.Now(), cleared: cleared, giveUp: func() {}})
}

// settleSuspicions forgets the suspicions that are cleared, and gives up the links that were invalidated or have
// been silent for too long. It needs no timer, because grow keeps trying while a suspicion is left. mu is held.
func (p *pool) settleSuspicions(now time.Time) {
	p.suspicions = slices.DeleteFunc(p.suspicions, func(s suspicion) bool {
		if s.cleared() {
			return true
		}
		if s.link.generation == p.generation && now.Sub(s.since) <= maxSilence {
			return false
		}
		s.link.retired = true
		s.giveUp()
		return true
	})
}

// awaitLastChance delays the result of a login while a link is silent.
func (p *pool) awaitLastChance() {
	p.mu.Lock()
	silent := slices.ContainsFunc(p.suspicions, func(s suspicion) bool { return s.silent })
	p.mu.Unlock()
	if silent {
		time.Sleep(lastChance)
	}
}
