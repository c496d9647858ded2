package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// Counts is how often everything occurred: faults, what the nodes answered to
// each kind of operation, and the branches that decisions took.
type Counts struct {
	of      map[string]int
	answers [protocol.Probe + 1][256]int
}

func newCounts() *Counts { return &Counts{of: make(map[string]int)} }

func (c *Counts) add(what string) { c.of[what]++ }

// either counts yes or no.
func (c *Counts) either(is bool, yes, no string) {
	if is {
		c.add(yes)
	} else {
		c.add(no)
	}
}

// Add adds the counts of another run.
func (c *Counts) Add(d *Counts) {
	for what, n := range d.of {
		c.of[what] += n
	}
	for kind := range d.answers {
		for code, n := range d.answers[kind] {
			c.answers[kind][code] += n
		}
	}
}

var effectNames = map[client.EffectKind]string{
	client.Won: "told: won", client.RoundLost: "told: round lost", client.Waits: "told: waits", client.GaveUp: "told: gave up",
	client.Left: "told: left", client.Extended: "told: extended", client.NotExtended: "told: not extended",
	client.Vanished: "told: vanished", client.Lost: "told: lost", client.Released: "told: released", client.Moved: "told: moved",
}

var endingNames = map[client.Ending]string{
	client.Forgotten: ", forgotten", client.Passed: ", passed", client.Broken: ", broken", client.Unconfirmed: ", unconfirmed",
}

var faultNames = map[client.FaultKind]string{
	client.Silent: "no vote: silent", client.Stalled: "no vote: stalled", client.Down: "no vote: down", client.Changed: "no vote: changed",
	client.Stale: "no vote: stale", client.Expired: "no vote: expired", client.WentBack: "no vote: went back",
	client.Unsteady: "no vote: unsteady", client.Quarantined: "no vote: quarantined", client.Mismatch: "no vote: mismatch",
}

var reasonNames = map[client.Reason]string{
	client.Undecided: "undecided", client.Gone: "gone", client.Held: "held", client.Late: "late", client.Outage: "outage",
	client.InQuarantine: "quarantined", client.Contended: "split", client.Fatal: "fatal",
}

// addRound counts why a round was lost.
func (c *Counts) addRound(v client.Verdict) {
	for _, b := range v.Ballots {
		if b.Fault != nil {
			c.add(faultNames[b.Fault.Kind])
		}
	}
	c.add("round: " + reasonNames[v.Reason])
}

// All returns the counts by what was counted.
func (c *Counts) All() map[string]int {
	all := maps.Clone(c.of)
	for kind := range c.answers {
		for code, n := range c.answers[kind] {
			if n > 0 {
				all[fmt.Sprintf("answer: %s %v", protocol.Kind(kind).String(), protocol.Code(code))] = n
			}
		}
	}
	return all
}

// String lists the counts, one a line.
func (c *Counts) String() string {
	all := c.All()
	var b strings.Builder
	for _, what := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintf(&b, "%10d  %s\n", all[what], what)
	}
	return b.String()
}
