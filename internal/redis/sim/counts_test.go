package sim

import (
	"slices"
	"strings"
	"testing"
)

// expectedEvents is what the fixed seeds must have met, or a green run means little.
// Missing on purpose: what foreign clients and full servers answer, which no run
// has.
const expectedEvents = `
acquire: lost
acquire: won
answer: acquire granted
answer: acquire refused
answer: acquire stale
answer: break absent
answer: break done
answer: enter broken
answer: enter held
answer: enter no guard
answer: enter turn
answer: enter waiting
answer: extend absent
answer: extend barred
answer: extend broken
answer: extend done
answer: extend held
answer: extend no guard
answer: inspect absent
answer: inspect broken
answer: inspect held
answer: join barred
answer: join done
answer: join held
answer: probe held
answer: probe turn
answer: probe waiting
answer: raise absent
answer: raise broken
answer: raise done
answer: raise held
answer: release absent
answer: release broken
answer: release done
answer: release held
answer: replace absent
answer: replace broken
answer: replace granted
answer: replace held
answer: replace no guard
answer: replace stale
batch: failed
batch: given up
beyond what clocks bear: tokens out of order
beyond what counters bear: no progress
beyond what leases bear: two holders
beyond what leases bear: update lost without the gate
beyond what stamps bear: too much credit
cancelled: in the queue
cancelled: outside the queue
client: quit while a node was in quarantine
client: stalled after a send
gate: accepted a write
gate: admitted a reader
gate: refused a reader
gate: refused a write
gate: refused to open
hand-over: early round
hand-over: early round won
hand-over: rejoined
hand-over: won after a lost early round
hello: new
hello: ok
hello: quarantined
late grant: kept
late grant: undone
queue: others stood before
queue: withdrew
network: cut off
network: doubled
network: lost
network: overtaken
network: read after the break
network: refused
network: split
no vote: down
no vote: expired
no vote: quarantined
no vote: silent
no vote: stale
no vote: stalled
no vote: unsteady
no vote: went back
node: clock fell behind
node: clock jumped ahead
node: data went back
quarantine: begun after flush
quarantine: begun after promote
quarantine: begun after restart
quarantine: begun after restart without data
quarantine: begun after restore
quarantine: begun after rewind
quarantine: end left to others
quarantine: end put off
quarantine: kept up for want of counters
quarantine: over, floor by a clock
quarantine: over, floor by counters
resume: lost
resume: won
round: gone
round: held
round: late
round: outage
round: quarantined
round: split
stamp: made
stamp: made again
stamp: nothing gained
stamp: time gained
stamp: too few clocks
subscription: begun
subscription: broken
tokens: by clocks that agree
tokens: by clocks that do not
tokens: not voting
tokens: one for two readers
tokens: voting
told: extended
told: gave up
told: left
told: lost, broken
told: lost, forgotten
told: lost, passed
told: moved
told: not extended
told: released
told: released, forgotten
told: released, unconfirmed
told: round lost
told: vanished
told: waits
told: won
wait: overtime
wake: lost
wake: sent
watch: known
watch: unknown
won: by a clock
won: by counters
won: exclusive
won: in the queue
won: outside the queue
won: shared
`

func expectAllEvents(t *testing.T, c *Counts) {
	t.Helper()
	lines := strings.Split(strings.TrimSpace(expectedEvents), "\n")
	for verb := range verbArgs {
		if !slices.Contains(variantVerbs, verb) {
			lines = append(lines, "fault: "+string(verb))
		}
	}
	slices.Sort(lines)
	expectEvents(t, c, lines)
}

// variantVerbs are the faults that TestSim does not draw.
var variantVerbs = []Verb{Evict, Squeeze, Failover, Failback, Vanish}

func expectEvents(t *testing.T, c *Counts, lines []string) {
	t.Helper()
	all := c.All()
	for _, what := range lines {
		if all[what] == 0 {
			t.Errorf("%q never occurred", what)
		}
	}
}
