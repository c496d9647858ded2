package sim

import (
	"fmt"
	"testing"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// inEitherMode gives half of the seeds the checked mode.
func inEitherMode(c *Config) {
	if c.Seed%2 == 0 {
		c.BestEffort, c.Reclaims = 0, false
	}
}

// wantCounted checks that something has occurred, because the drill proves nothing otherwise.
func (d *drill) wantCounted(what string) {
	if d.counts.events[what] == 0 {
		d.violation("drill: %q never occurred", what)
	}
}

// loop makes a client acquire the contested lock repeatedly, and hold it for a few round trips each time.
// Some of its waits are cancelled.
func (d *drill) loop(who int, readers float64) {
	var r client.Request
	if d.rnd.Float64() < readers {
		r.Mode = protocol.Shared
	}
	k := d.begin(who, contestedName, r)
	if d.rnd.IntN(10) == 0 {
		k.after(k.upTo(moment), k.cancel)
	}
	var proceed func()
	proceed = func() {
		if k.finished {
			d.loop(who, readers)
			return
		}
		if k.holds() {
			k.release()
		}
		k.after(k.upTo(4*d.cfg.Latency), proceed)
	}
	proceed()
}

// TestBusyLock makes callers acquire again as soon as they have released, which the workers of generated
// runs rarely do. There are no faults, so checkTurn applies to every winner.
func TestBusyLock(t *testing.T) {
	for _, test := range []struct {
		name    string
		callers []int // by client
		readers float64
		want    []string
	}{
		{"one caller in each process", []int{1, 1, 1}, 0, []string{"hand-over: rejoined"}},
		{"one process has most callers", []int{4, 1}, 0, []string{"hand-over: rejoined", "hand-over: early round won"}},
		{"several callers in each process", []int{3, 3, 3}, 0, []string{"hand-over: early round won"}},
		{"readers and writers", []int{3, 1}, 0.3, []string{"hand-over: rejoined", "hand-over: early round won"}},
	} {
		runDrill(t, test.name, func(d *drill) {
			d.healed, d.allNodesHealed = true, true
			for who, callers := range test.callers {
				for range callers {
					d.loop(who, test.readers)
				}
				d.advance(moment)
			}
			d.within(time.Minute, "300 leases are won", func() bool { return len(d.history) >= 300 })
			d.wantExclusion()
			d.wantCounted("queue: others were ahead")
			for _, what := range test.want {
				d.wantCounted(what)
			}
		}, inEitherMode)
	}
}

// enqueue makes a client wait for an exclusive lease on the contested lock.
func (d *drill) enqueue(who int) *caller {
	k := d.begin(who, contestedName, client.Request{})
	d.advance(moment)
	return k
}

// enqueueWithLateRival gives the rival the older ticket, but delays its requests until the nodes have told
// a waiter in the holder's process that it is first. cutOff is the number of nodes that the rival cannot
// reach.
func (d *drill) enqueueWithLateRival(cutOff int) (first, second *caller) {
	const delay = 3 * moment
	subscriber := d.enqueue(rival) // otherwise the rival's Enters would wait for their subscriptions
	subscriber.do(subscriber.cancel)
	d.advance(moment)
	for node := range cutOff {
		d.injectFaults(fmt.Sprintf("partition(c%d->n%d)", rival, node))
	}
	d.injectFaults(fmt.Sprintf("slow(c%d->n*,%v)", rival, delay))
	first = d.begin(rival, contestedName, client.Request{})
	d.within(10*delay, "the rival draws a ticket", func() bool { return first.ticket != 0 })
	d.injectFaults(fmt.Sprintf("slow(c%d->n*,0s)", rival))
	d.advance(moment) // more than the error of a ticket
	second = d.enqueue(holder)
	d.advance(delay)
	return first, second
}

// TestWrongSuccessor misleads a waiter of the holder's process into an early round while a rival
// is ahead of it.
func TestWrongSuccessor(t *testing.T) {
	for name, enqueue := range map[string]func(*drill) (first, second *caller){
		"an older ticket arrives late": func(d *drill) (first, second *caller) { return d.enqueueWithLateRival(0) },
		"the nodes disagree": func(d *drill) (first, second *caller) {
			return d.enqueueWithLateRival(d.cfg.Nodes - d.cfg.Quorum)
		},
		"an earlier waiter of the process is not stored": func(d *drill) (first, second *caller) {
			unstored := d.enqueue(holder)
			for _, s := range d.servers {
				s.model.Delete(keyspace.Queue(lockNames[contestedName]))
			}
			first, second = d.enqueue(rival), d.enqueue(holder)
			unstored.do(unstored.cancel)
			return first, second
		},
	} {
		runDrill(t, name, func(d *drill) {
			held := d.acquire(holder, contestedName, client.Request{})
			first, second := enqueue(d)
			d.release(held)
			d.wantCounted("hand-over: early round")
			d.injectFaults(fmt.Sprintf("heal(c%d->n*)", rival))
			for _, k := range []*caller{first, second} {
				d.within(handOverWithin, "the waiters are served in their order", k.holds)
				d.release(k)
			}
			d.wantExclusion()
		}, inEitherMode, withLongTimeout)
	}
}
