package client

import "time"

const (
	// contestedFor is the minimum time for which a lock counts as contested, unless the process acquires it.
	contestedFor = time.Second
	// handedOverFor is the minimum time for which a hand-over is remembered. It is short, because a
	// caller that goes straight to the queue of a free lock loses a round trip.
	handedOverFor = 100 * time.Millisecond
)

// recentNames is a set that forgets a name after one to three spans. It keeps two generations, so that
// old names expire without a scan or a timer.
type recentNames struct {
	span         time.Duration
	newer, older map[string]bool
	// since is when the first name was added to newer.
	since Instant
}

func (r *recentNames) add(now Instant, name string) {
	r.rotate(now)
	if r.newer == nil {
		r.newer = make(map[string]bool)
		r.since = now
	}
	r.newer[name] = true
}

func (r *recentNames) remove(name string) {
	delete(r.newer, name)
	delete(r.older, name)
}

func (r *recentNames) has(now Instant, name string) bool {
	r.rotate(now)
	return r.newer[name] || r.older[name]
}

// rotate drops the generations that are too old.
func (r *recentNames) rotate(now Instant) {
	switch age := now.Sub(r.since); {
	case age >= 2*r.span:
		r.newer, r.older = nil, nil
	case age >= r.span && r.newer != nil:
		r.newer, r.older = nil, r.newer
	}
}

// updateRecent updates m.contested and m.handedOver after an effect of an attempt.
func (m *Machine) updateRecent(now Instant, a *Attempt, effect EffectKind) {
	switch name := a.req.Name; {
	case effect == EffectWon:
		m.contested.remove(name)
	case effect == EffectRoundLost && a.polls(now) && a.tally().refused > 0:
		m.contested.add(now, name)
	case effect == EffectReleased && a.wokeWaiter:
		m.handedOver.add(now, name)
	case effect == EffectReleased:
		m.handedOver.remove(name)
	}
}
