package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// Counts records how often each event occurred: the faults, the nodes' answers to each kind of operation,
// and the branches that decisions took.
type Counts struct {
	events  map[string]int
	answers [protocol.Tidy + 1][256]int
}

func newCounts() *Counts { return &Counts{events: make(map[string]int)} }

func (c *Counts) add(what string) { c.events[what]++ }

// addEither counts the event yes if cond is true, and the event no otherwise.
func (c *Counts) addEither(cond bool, yes, no string) {
	if cond {
		c.add(yes)
	} else {
		c.add(no)
	}
}

// Add adds the counts of another run.
func (c *Counts) Add(d *Counts) {
	for what, n := range d.events {
		c.events[what] += n
	}
	for kind := range d.answers {
		for code, n := range d.answers[kind] {
			c.answers[kind][code] += n
		}
	}
}

var effectNames = map[client.EffectKind]string{
	client.EffectWon: "effect: won", client.EffectRoundLost: "effect: round lost", client.EffectWaiting: "effect: waiting", client.EffectGaveUp: "effect: gave up",
	client.EffectLeftQueue: "effect: left the queue", client.EffectExtended: "effect: extended", client.EffectNotExtended: "effect: not extended",
	client.EffectVanished: "effect: vanished", client.EffectLost: "effect: lost", client.EffectReleased: "effect: released", client.EffectMoved: "effect: moved",
	client.EffectReclaimed: "effect: reclaimed",
}

var endingNames = map[client.Ending]string{
	client.EndingForgotten: ", forgotten", client.EndingExpired: ", expired", client.EndingBroken: ", broken", client.EndingUnconfirmed: ", unconfirmed",
}

var faultNames = map[client.FaultKind]string{
	client.FaultTimeout: "no vote: timeout", client.FaultStalled: "no vote: stalled", client.FaultDown: "no vote: down", client.FaultChanged: "no vote: changed",
	client.FaultStale: "no vote: stale", client.FaultExpired: "no vote: expired", client.FaultRolledBack: "no vote: rolled back",
	client.FaultClockMoved: "no vote: clock moved", client.FaultQuarantined: "no vote: quarantined", client.FaultMismatch: "no vote: mismatch",
	client.FaultPaused: "no vote: paused",
}

var reasonNames = map[client.Reason]string{
	client.ReasonUndecided: "undecided", client.ReasonGone: "gone", client.ReasonHeld: "held", client.ReasonLate: "late", client.ReasonOutage: "outage",
	client.ReasonQuarantine: "quarantined", client.ReasonContended: "contended", client.ReasonFatal: "fatal",
}

// addRound counts why a round was lost.
func (c *Counts) addRound(v client.Verdict) {
	for _, b := range v.Outcomes {
		if b.Fault != nil {
			c.add(faultNames[b.Fault.Kind])
		}
	}
	c.add("round: " + reasonNames[v.Reason])
}

// addExcuses counts the violations that were excused in a run's history.
func (c *Counts) addExcuses(report historyReport) {
	if report.excusedOverlap {
		c.add("excused: two holders")
	}
	if report.excusedTokenOrder {
		c.add("excused: tokens out of order")
	}
}

// All returns all counts by event name.
func (c *Counts) All() map[string]int {
	all := maps.Clone(c.events)
	for kind := range c.answers {
		for code, n := range c.answers[kind] {
			if n > 0 {
				all[fmt.Sprintf("answer: %s %v", protocol.Kind(kind).String(), protocol.Code(code))] = n
			}
		}
	}
	return all
}

// String lists the counts, one per line.
func (c *Counts) String() string {
	all := c.All()
	var b strings.Builder
	for _, what := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintf(&b, "%10d  %s\n", all[what], what)
	}
	return b.String()
}
