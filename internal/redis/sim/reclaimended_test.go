package sim

import (
	"testing"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// TestLeaseEnds covers the cases in which a reclaim must not keep a lease alive.
func TestLeaseEnds(t *testing.T) {
	runDrill(t, "no-renew", endsWithoutRenewal)
	runDrill(t, "stopped-renewal", endsAfterStoppedRenewal)
	runDrill(t, "break", endsByBreak, onThreeNodes, withLongTimeout)
	runDrill(t, "break-heard-late", endsByBreakHeardLate, onThreeNodes)
	runDrill(t, "break-forgotten", endsByForgottenBreak, onThreeNodes)
	runDrill(t, "break-before-reclaim", endsByBreakBeforeReclaim)
	runDrill(t, "deleted", endsByDeletion)
	runDrill(t, "deleted-after-reclaim", endsByDeletionAfterReclaim)
	runDrill(t, "rival-holds", endsByRival)
	runDrill(t, "rival-released", endsByRivalThatReleased)
	runDrill(t, "rival-on-new-master", endsByRivalOnNewMaster, inCluster) // behind Sentinel the rival would pause
	runDrill(t, "clock-ahead", endsByRivalOnClockAhead, onThreeNodes)
	runDrill(t, "moved-address", endsByMovedAddress, onOneNode)
	runDrill(t, "plain-keys", endsWithPlainKeys, withPlainKeys)
	runDrill(t, "failed-reclaim", endsByFailedReclaim, onOneNode)
	runDrill(t, "lasting-refusal", endsByLastingRefusal, onOneNode)
	runDrill(t, "moved", endsIfMovedWhileMissing, onThreeNodes, withLongTimeout)
}

func endsWithoutRenewal(d *drill) {
	d.wantSameExpiry(d.acquire(holder, contestedName, client.Request{Mode: d.mode, NoRenew: true}))
}

func endsAfterStoppedRenewal(d *drill) {
	k := d.hold()
	d.advance(nextRenewal)
	d.sendEvent(k, client.EventStopRenewal)
	d.wantSameExpiry(k)
}

// wantSameExpiry checks that restarts neither shorten nor prolong a lease, for the holder or its rival.
func (d *drill) wantSameExpiry(k *caller) {
	end := k.attempt.ValidUntil()
	for range 2 {
		d.advance(2 * time.Second)
		d.injectFaults(pick(d.rnd, "restart(n*,forget)", "restart(n*,forget)", "restart(n*,keep)"))
	}
	d.advance(end.Sub(d.now) - moment)
	d.within(d.cfg.Drift.Margin(drillTTL)+5*moment, "a rival wins after the expiry", d.poll(rival, contestedName))
	if until := k.hold.Until(); until != end {
		d.violation("drill: the end of the lease has moved by %v", until.Sub(end))
	}
	d.wantExclusion()
}

// endsByBreak makes a quorum forget the break. The node that remembers it answers last.
func endsByBreak(d *drill) {
	k := d.hold()
	d.injectFaults("break(x0)", "slow(n2->c0,20ms)", "restart(n0,forget)", "restart(n1,forget)")
	d.wantLost(k)
	d.advance(moment)
	if d.servers[0].has(contestedKey) || d.servers[1].has(contestedKey) {
		d.violation("drill: a broken lease is stored again")
	}
}

// endsByBreakHeardLate makes the only node that remembers the break answer after its timeout, when the
// other nodes have already stored the lease again.
func endsByBreakHeardLate(d *drill) {
	k := d.hold()
	d.injectFaults(pick(d.rnd, "break(x0)", "free(x0)"), "slow(n2->c0,400ms)", "restart(n0,forget)", "restart(n1,forget)")
	d.wantLost(k)
}

// endsByForgottenBreak lets the holder learn of a break from one node, and then restarts all nodes.
func endsByForgottenBreak(d *drill) {
	k := d.hold()
	d.injectFaults("freeze(n0)", "freeze(n1)", "break(x0)", "thaw(n*)")
	d.wantKept(k)
	d.injectFaults("restart(n*,forget)")
	d.wantLost(k)
}

// endsByBreakBeforeReclaim delivers a break between the extension and the reclaim.
func endsByBreakBeforeReclaim(d *drill) {
	k := d.hold()
	op := protocol.Op{Kind: protocol.Break, Name: lockNames[contestedName], ID: k.attempt.ID()}
	if k.shared() {
		op.ID = protocol.SharedHolder
	}
	d.injectFaults("restart(n*,forget)")
	d.awaitAnswer(protocol.Extend, protocol.Absent)
	for _, s := range d.servers {
		s.call(s.operatorCall(op))
	}
	d.within(moment, "the holder is told of the break", func() bool { return !k.holds() })
}

func (d *drill) deleteKey() {
	for _, s := range d.servers {
		s.model.Delete(contestedKey)
	}
}

func endsByDeletion(d *drill) {
	k := d.hold()
	d.injectFaults("hangup(c0->n*)") // a reconnect before the last extension does not justify a reclaim
	d.wantKept(k)
	d.deleteKey()
	d.wantLost(k)
}

func endsByDeletionAfterReclaim(d *drill) {
	k := d.hold()
	d.injectFaults("restart(n*,forget)")
	d.wantKept(k)
	d.deleteKey()
	d.wantLost(k)
}

// acquireAsRival acquires the contested lock in a mode that conflicts with the holder's. The rival is
// connecting for the first time, so it does not pause.
func (d *drill) acquireAsRival() *caller {
	var r client.Request
	if d.mode == protocol.Exclusive {
		r.Mode = pick(d.rnd, protocol.Exclusive, protocol.Shared)
	}
	return d.acquire(rival, contestedName, r)
}

// holdUnaware returns a lease that the nodes have lost, and whose holder will notice that late.
func (d *drill) holdUnaware() *caller {
	k := d.hold()
	d.delayHolder(holderLag)
	d.injectFaults("restart(n*,forget)")
	return k
}

func endsByRival(d *drill) {
	k := d.holdUnaware()
	d.acquireAsRival()
	d.wantLost(k)
}

func endsByRivalThatReleased(d *drill) {
	k := d.holdUnaware()
	d.release(d.acquireAsRival())
	d.wantLost(k)
}

// endsByRivalOnNewMaster lets the old master extend the lease after the rival's grant, so that the counter
// seems to show no grant since the last extension.
func endsByRivalOnNewMaster(d *drill) {
	failOver := d.prepare("failover(c0->n0,0s)")
	k := d.hold()
	failOver()
	d.acquireAsRival()
	d.sendEvent(k, client.EventExtend)
	d.wantLost(k)
}

// endsByRivalOnClockAhead makes the holder's and the rival's quorums overlap only on a node whose clock is
// far ahead of the tokens.
func endsByRivalOnClockAhead(d *drill) {
	d.injectFaults("step(n0,+1h)", "partition(c1->n2)")
	endsByRivalThatReleased(d)
}

// endsByMovedAddress makes the holder follow its address to an empty server, while the old one keeps running.
func endsByMovedAddress(d *drill) {
	k := d.hold()
	d.injectFaults("move(n0,forget)")
	d.wantEnded(k)
}

func endsWithPlainKeys(d *drill) {
	k := d.acquire(holder, contestedName, client.Request{})
	d.injectFaults("restart(n*,forget)")
	d.wantLost(k)
}

// endsByFailedReclaim cuts off a holder that knows that its lease is gone.
func endsByFailedReclaim(d *drill) {
	k := d.hold()
	d.injectFaults("restart(n*,forget)")
	d.awaitAnswer(protocol.Extend, protocol.Absent)
	d.injectFaults("partition(c0->n*)")
	d.wantLost(k)
}

// endsByLastingRefusal checks that a holder whose lease is not stored gives up when the pause of its rivals ends.
func endsByLastingRefusal(d *drill) {
	k := d.hold()
	d.refuseReclaims()
	d.within(client.LossPause+moment, "the holder is told of its loss", func() bool { return !k.holds() })
}

// endsIfMovedWhileMissing hands a lease over while its reclaims wait for a silent node.
func endsIfMovedWhileMissing(d *drill) {
	k := d.hold()
	d.injectFaults("freeze(n2)", "restart(n0,forget)", "restart(n1,forget)")
	d.advance(moment)
	d.sendEvent(k, client.EventMove)
	d.wantLost(k)
}
