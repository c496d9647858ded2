package postgres

import (
	"slices"
	"time"
)

const (
	// maxSilence is how long a silent connection is kept if no other can be opened. It is closed in the end,
	// because it may be dead and occupy the very place that a new one needs, for example in a proxy.
	maxSilence = time.Minute
	// lastChance is how long a silent link still has once the server has accepted or refused its replacement.
	// After a stall, the server answers both at about the same time.
	lastChance = 100 * time.Millisecond
	// replacementWait is how long after the first suspicion requests wait for a new link rather than take an idle
	// link, which would cost them their timeout if it is dead too. It is half of the shortest default timeout.
	replacementWait = 500 * time.Millisecond
)

// suspicion says that a link is overdue, so that all links of its generation may be dead or on a former primary.
// They may also just be slow, and a full server would not give them back. The pool therefore keeps them until
// it has opened a new link, which may exceed its capacity.
//
// The functions are called with pool.mu held.
type suspicion struct {
	generation int
	since      time.Time
	// cleared reports whether the wait for the link is over.
	cleared func() bool
	// giveUp ends that wait.
	giveUp func()
}

// suspect replaces the links of l's generation as soon as possible, unless cleared returns true first.
func (p *pool) suspect(l *link, cleared func() bool, giveUp func()) {
	p.update(func() { p.suspicions = append(p.suspicions, suspicion{l.generation, time.Now(), cleared, giveUp}) })
}

// settleSuspicions forgets the suspicions that are cleared, and gives up the links that were invalidated or have
// been silent for too long. It needs no timer, because grow keeps trying while a suspicion is left. mu is held.
func (p *pool) settleSuspicions(now time.Time) {
	p.suspicions = slices.DeleteFunc(p.suspicions, func(s suspicion) bool {
		if s.cleared() {
			return true
		}
		if s.generation == p.generation && now.Sub(s.since) > maxSilence {
			p.generation++
		}
		if s.generation == p.generation {
			return false
		}
		s.giveUp()
		return true
	})
}

// awaitLastChance delays the result of a login while a link is suspected.
func (p *pool) awaitLastChance() {
	p.mu.Lock()
	suspected := len(p.suspicions) > 0
	p.mu.Unlock()
	if suspected {
		time.Sleep(lastChance)
	}
}
