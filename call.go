package redlock

import (
	"context"
	"sync/atomic"

	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/overload"
	"example.com/redlock/internal/shared/report"
)

// call tracks one request for a lock, from the start of the wait to the end of the lease. It reports each step to the
// overload rule (see package overload), in the right order. Plain calls, composed calls and sets differ in how a call begins.
//
// The zero call is hidden from the rule and goes straight to the backend. AcquireAll uses that for its tries.
type call struct {
	// part is nil except within a composed call.
	part *part
	// turn is the call's place among the callers of an overloaded lock. It is nil if the rule does not apply.
	turn *overload.Caller
	// reporting reports the time that the call waits inside the process. It is nil if a composed call reports the whole wait
	// instead.
	reporting engine.Backend
	// served is the caller for which the release counts as a success or a miss (running out of time), or nil. It starts
	// as turn, and is atomic because another goroutine may release the lease while adopt, keepTry or giveBack changes it.
	served atomic.Pointer[overload.Caller]
}

// beginCall begins the call that acquires l. p is nil except within a composed call.
func (l *Lease) beginCall(ctx context.Context, r contract.Request, p *part) {
	lk, key := l.locker, overload.Key{Name: r.Name}
	switch {
	case p == nil:
		l.call = call{turn: lk.overload.Begin(ctx, key, r), reporting: lk.backend}
	case p.inTurn: // the composed call has the turn
		l.call = call{part: p}
	default:
		l.call = call{turn: lk.overload.Begin(ctx, key, r), part: p}
	}
	l.call.served.Store(l.call.turn)
}

// beginComposedCall begins a call that the overload rule treats as a whole, although it acquires several parts.
func (lk *Locker) beginComposedCall(ctx context.Context, whole contract.Request) call {
	return call{turn: lk.overload.Begin(ctx, overload.Key{Name: whole.Name, Composed: true}, whole)}
}

// wait calls acquire and records the result. If the lock is overloaded, it first waits in this process for its turn.
// A call that gets a lease keeps the turn until endTurn or end.
func (c *call) wait(ctx context.Context, r contract.Request, acquire overload.AcquireFunc) (held contract.Lease, err error) {
	defer func() {
		if held == nil { // also if OnWait or the Observer panics
			c.endTurn()
		}
	}()
	switch {
	case !c.turn.Join():
		held, err = acquire(ctx, r)
	case c.reporting == nil:
		held, err = c.turn.Await(ctx, r, acquire)
	default:
		held, err = c.awaitAndReport(ctx, r, acquire)
	}
	c.turn.WaitEnded(err) // a miss lowers the limit before endTurn admits the next caller
	return held, err
}

// awaitAndReport makes the wait for the turn and the wait in the store look like one to the Observer and the Logger.
func (c *call) awaitAndReport(ctx context.Context, r contract.Request, acquire overload.AcquireFunc) (contract.Lease, error) {
	reporter, clock := c.reporting.Reporter()
	return reporter.Delayed(ctx, r, clock, func(part *report.Part) (contract.Lease, error) {
		part.LogWait = report.PartOf(ctx).LogName(r) != "" // r.OnWait may be that of AcquireAll
		return c.turn.Await(part.Context(ctx), r, acquire)
	})
}

// adopt makes the release of the chosen lease count for the composed call c.
func (c *call) adopt(chosen *Lease) { chosen.call.served.Store(c.turn) }

// keepTry records that AcquireAll keeps the lease of a try. The rule counts it as a call for r that did not wait.
func (c *call) keepTry(ctx context.Context, rule *overload.Rule, r contract.Request) {
	caller := rule.Begin(ctx, overload.Key{Name: r.Name}, r)
	caller.WaitEnded(nil)
	c.served.Store(caller)
}

// giveBack makes the release count as neither a success nor a miss, because no work was done under the lease.
func (c *call) giveBack() { c.served.Store(nil) }

// workBegins records that the user gets the lease. Only a call that sends requests after its wait needs this.
func (c *call) workBegins() { c.turn.WorkBegins() }

// releaseBegins records that the work is over. ctx is the context of the release. It is idempotent.
func (c *call) releaseBegins(ctx context.Context) { c.served.Load().Released(ctx) }

// endTurn lets the next caller of an overloaded lock ask the store. It is idempotent.
func (c *call) endTurn() { c.turn.Leave() }

// end records that the lease is no longer held in the store, as far as this process is concerned. It is idempotent.
func (c *call) end() {
	c.endTurn()
	c.part.ended()
}
