package explore

import (
	"slices"
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// judge looks at the state that a move has led to.
func (x *search) judge(before, s *state) {
	for c := range x.Callers {
		switch stage := x.caller(s, c).stage; {
		case stage == holds && x.caller(before, c).stage != holds:
			x.judgeTurn(s, c)
			x.judgeToken(s, c)
		case s.broken[c] != 0 && s.now.Sub(s.broken[c]) >= ttl && x.holds(s, c):
			x.fail("caller %d holds a broken lease beyond its TTL", c)
		case stage == refused && !x.Callers[c].Tries:
			x.fail("caller %d has given up", c)
		}
		for other := range c {
			if x.holds(s, c) && x.holds(s, other) && x.rivals(c, other) && !s.freed {
				x.fail("two holders: callers %d and %d", other, c)
			}
		}
	}
	if s.now != before.now && x.unserved(s) >= 0 {
		x.Longest = max(x.Longest, s.now.Sub(start))
		if x.Longest > x.Within {
			x.fail("caller %d is not served within %v", x.unserved(s), x.Within)
		}
	}
}

// holds reports whether a caller counts itself as a holder. A handle holds until it is taken over.
func (cfg *Config) holds(s *state, index int) bool {
	c := cfg.caller(s, index)
	handle := c.stage == passing || c.stage == passed && cfg.caller(s, len(cfg.Callers)-1).stage < holds
	return (c.stage == holds || handle) && s.now < c.attempt.ValidUntil()
}

func (cfg *Config) rivals(a, b int) bool {
	return cfg.Callers[a].Mode == protocol.Exclusive || cfg.Callers[b].Mode == protocol.Exclusive
}

// judgeTurn looks at whether a caller has won too early.
func (x *search) judgeTurn(s *state, c int) {
	if s.now.Sub(start) < x.Kept {
		x.fail("caller %d has won a kept name", c)
	}
	for other := range c {
		if s.behind[c]>>other&1 != 0 && x.caller(s, other).stage == waits && x.rivals(c, other) && s.faults == 0 {
			x.fail("caller %d has passed caller %d", c, other)
		}
	}
	s.behind[c] = 0
}

// judgeToken looks at the token of a caller that has won. A caller whose lease was deleted may
// hear of its votes after the next holder does. A gate must still be able to tell the two apart.
func (x *search) judgeToken(s *state, c int) {
	token, last := x.caller(s, c).attempt.Token(), s.written
	if x.Callers[c].Mode == protocol.Exclusive {
		last, s.written = s.highest, max(s.written, token)
	}
	if token == last || token < last && !s.freed {
		x.fail("caller %d has token %d after %d", c, token, last)
	}
	s.highest = max(s.highest, token)
}

// judgeEnd looks at a state in which nothing more happens.
func (x *search) judgeEnd(s *state) {
	if c := x.unserved(s); c >= 0 {
		x.fail("caller %d waits for ever", c)
	}
	if slices.Contains(s.dead[:], true) {
		return
	}
	for n, server := range s.servers[:x.Nodes] {
		for _, key := range server.node.Clone().Keys(micros(s.now)) {
			if strings.HasPrefix(key, keys.Lease(name)) && key != keys.Kept(name) && !strings.HasPrefix(key, keys.Barred(name, "")) {
				x.fail("%s is left behind on node %d", key, n)
			}
		}
	}
}

// unserved returns a caller of a running process that has not had its turn, or -1.
func (cfg *Config) unserved(s *state) int {
	for i, c := range cfg.Callers {
		if s.runs(c.Process) && cfg.caller(s, i).stage < holds {
			return i
		}
	}
	return -1
}

// inQueue returns the set of callers that all nodes within their reach have in the queue.
func (cfg *Config) inQueue(s *state) (set uint8) {
	for i, c := range cfg.Callers {
		place := protocol.Place{Waiter: firstID(i)[:protocol.WaiterDigits], Client: clients[c.Process], Mode: c.Mode}.String()
		set |= 1 << i
		for n, server := range s.servers[:cfg.Nodes] {
			if cfg.reaches(c.Process, n) && server.node.Score(keys.Queue(name), place) == 0 {
				set &^= 1 << i
			}
		}
	}
	return set
}
