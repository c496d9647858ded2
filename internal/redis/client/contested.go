package client

import "time"

// contestedFor is how long a name counts as contested at least, unless the process wins it.
const contestedFor = time.Second

// contested are the names that callers of a process have lately found taken. It keeps two
// generations, so that old names go without a search or a timer.
type contested struct {
	newer, older map[string]bool
	// since is when newer was begun.
	since Instant
}

func (c *contested) add(now Instant, name string) {
	c.age(now)
	if c.newer == nil {
		c.newer, c.since = make(map[string]bool), now
	}
	c.newer[name] = true
}

func (c *contested) remove(name string) {
	delete(c.newer, name)
	delete(c.older, name)
}

func (c *contested) has(now Instant, name string) bool {
	c.age(now)
	return c.newer[name] || c.older[name]
}

func (c *contested) age(now Instant) {
	switch age := now.Sub(c.since); {
	case age >= 2*contestedFor:
		*c = contested{}
	case age >= contestedFor && c.newer != nil:
		c.newer, c.older = nil, c.newer
	}
}

// note takes in what an attempt tells its caller.
func (c *contested) note(now Instant, a *Attempt, told EffectKind) {
	switch {
	case told == EffectWon:
		c.remove(a.req.Name)
	case told == EffectRoundLost && a.polls(now) && a.tally().refused > 0:
		c.add(now, a.req.Name)
	}
}
