package sim

import (
	"slices"
	"strings"
	"testing"
)

// expectedEvents must all occur in the fixed seeds, because a passing run proves little otherwise. Answers
// that are caused by other libraries' clients or by full servers are left out, since neither is simulated.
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
answer: raise disputed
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
answer: tidy done
batch: failed
batch: given up
cancelled: in the queue
cancelled: outside the queue
client: quit while a node was in quarantine
client: stalled after a send
effect: extended
effect: gave up
effect: left the queue
effect: lost, broken
effect: lost, expired
effect: lost, forgotten
effect: moved
effect: not extended
effect: released
effect: released, forgotten
effect: released, unconfirmed
effect: round lost
effect: vanished
effect: waiting
effect: won
excused: no progress with CounterOnly
excused: tokens out of order
excused: too much credit from a stamp
excused: two holders
excused: update lost without the gate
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
network: doubled
network: lost
network: overtaken
network: partitioned
network: read after the client hung up
network: refused
network: split
no vote: clock moved
no vote: down
no vote: expired
no vote: quarantined
no vote: rolled back
no vote: stale
no vote: stalled
no vote: timeout
node: clock fell behind
node: clock jumped ahead
node: data rolled back
quarantine: begun after flush
quarantine: begun after promote
quarantine: begun after restart
quarantine: begun after restart without data
quarantine: begun after restore
quarantine: begun after rewind
quarantine: lift left to other clients
quarantine: lift postponed
quarantine: lift refused, too few counters
quarantine: over, floor by a clock
quarantine: over, floor by counters
queue: others were ahead
queue: withdrew
resume: lost
resume: won
round: contended
round: gone
round: held
round: late
round: outage
round: quarantined
stamp: created
stamp: nothing gained
stamp: replaced
stamp: time gained
stamp: too few clocks
subscription: begun
subscription: broken
tokens: by clocks that agree
tokens: by clocks that disagree
tokens: not voting
tokens: shared by two readers
tokens: voting
trace: left by a lease that was not released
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

// variantVerbs are the faults that only the variants generate, not TestSim.
var variantVerbs = []Verb{Evict, Squeeze, Failover, Failback, Move, Vanish, Reset, Sever}

func expectEvents(t *testing.T, c *Counts, lines []string) {
	t.Helper()
	all := c.All()
	for _, what := range lines {
		if all[what] == 0 {
			t.Errorf("%q never occurred", what)
		}
	}
}
