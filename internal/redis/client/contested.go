package client

import "time"

// contestedFor is how long a name counts as contested at least, unless the process wins it.
const contestedFor = time.Second

// contested is the set of names that callers of a process have recently found taken. It keeps two
// generations, so that old names go without a search or a timer.
type contested struct {
	newer, older map[string]bool
	// since is when the first name was added to newer.
	since Instant
}

func (c *contested) add(now Instant, name string) {
	c.rotate(now)
	if c.newer == nil {
		c.newer = make(map[string]bool)
		c.since = now
	}
	c.newer[name] = true
}

func (c *contested) remove(name string) {
	delete(c.newer, name)
	delete(c.older, name)
}

func (c *contested) has(now Instant, name string) bool {
	c.rotate(now)
	return c.newer[name] || c.older[name]
}

// rotate drops the generations that are too old.
func (c *contested) rotate(now Instant) {
	switch age := now.Sub(c.since); {
	case age >= 2*contestedFor:
		*c = contested{}
	case age >= contestedFor && c.newer != nil:
		c.older = c.newer
		c.newer = nil
	}
}

// observe updates the set by an effect of an attempt.
func (c *contested) observe(now Instant, a *Attempt, effect EffectKind) {
	switch {
	case effect == EffectWon:
		c.remove(a.req.Name)
	case effect == EffectRoundLost && a.polls(now) && a.tally().refused > 0:
		c.add(now, a.req.Name)
	}
}
