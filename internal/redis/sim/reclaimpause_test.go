package sim

import (
	"testing"
	"time"

	"example.com/redlock/internal/redis/client"
)

// TestHoldersGoFirst gives a rival that is quicker than the holder only one reason to wait.
func TestHoldersGoFirst(t *testing.T) {
	runDrill(t, "lower-counter", waitsAfterLowerCounter)
	runDrill(t, "counter-of-a-hello", waitsAfterLowerCounterThanHello)
	runDrill(t, "second-loss", waitsAfterSecondLoss)
	runDrill(t, "second-reconnect", waitsThroughSecondReconnect)
	runDrill(t, "failed-dial", waitsAfterFailedDial)
	runDrill(t, "failed-first-dial", waitsAfterFailedFirstDial)
	runDrill(t, "late-refusal", waitsAfterLateRefusal)
	runDrill(t, "cluster-master", waitsAfterFailover, inCluster)
	runDrill(t, "sentinel-master", waitsAfterFailover, behindSentinel)
	runDrill(t, "new-client", waitsAfterRecentPromotion, behindSentinel)
	runDrill(t, "quick-reconnect", waitsAfterQuickReconnect)
	runDrill(t, "unnoticed-close", waitsAfterUnnoticedClose)
	runDrill(t, "own-restores", waitsForOwnRestores, onOneNode, withLongTimeout)
	runDrill(t, "join", waitsWithJoin, onThreeNodes)
	runDrill(t, "open-round", dropsVoteOfRestartedNode, onThreeNodes, withLongTimeout)
}

// TestPauseEnds demands that acquires wait no longer than they must. That a first connection normally has no
// pause is part of every drill.
func TestPauseEnds(t *testing.T) {
	runDrill(t, "restart", resumesWithin(1200*time.Millisecond, "restart(n*,forget)"))
	runDrill(t, "sentinel", resumesWithin(2200*time.Millisecond, "restart(n*,forget)"), behindSentinel)
	runDrill(t, "new-client", resumesWithRunningClients, behindSentinel)
	runDrill(t, "hangup", resumesWithin(200*time.Millisecond, "hangup(c*->n*)"))
	runDrill(t, "idle", resumesAtOnceWhenIdle)
	runDrill(t, "unused-connections", resumesAtOnceAfterUnusedConnections)
}

// TestFailFastInAPause demands that only the pause after an outage that the client has seen ends a call.
func TestFailFastInAPause(t *testing.T) {
	failFast := func(c *Config) { c.FailFast = true }
	runDrill(t, "unseen-restart", waitsOutThePause, failFast)
	runDrill(t, "seen-outage", failsInThePause, failFast)
}

func waitsOutThePause(d *drill) {
	d.warmUp(rival)
	d.injectFaults("vanish(n*)", "restart(n*,forget)", "up(n*)")
	d.advance(time.Second + d.net.upTo(time.Second))
	k := d.begin(rival, contestedName, client.Request{NoWait: true})
	d.within(2*client.LossPause, "the call wins", k.holds)
}

func failsInThePause(d *drill) {
	d.warmUp(rival)
	d.injectFaults("down(n*)")
	d.begin(rival, otherName, client.Request{NoWait: true})
	d.advance(5 * moment)
	d.injectFaults("restart(n*,forget)", "up(n*)")
	d.advance(redialAfter)
	k := d.begin(rival, contestedName, client.Request{NoWait: true})
	d.within(client.LossPause/2, "the call fails", func() bool { return k.finished })
}

// wantKeptAgainstRival demands that the holder keeps its lease against a rival that starts to poll now.
func (d *drill) wantKeptAgainstRival(k *caller) {
	d.poll(rival, contestedName)
	d.wantKept(k)
}

// holdUnseen prepares a loss that takes the holder's lease, but nothing that the rival has seen.
func (d *drill) holdUnseen(loss string) (k *caller, lose func()) {
	d.warmUp(rival)
	lose = d.prepare(loss)
	return d.hold(), lose
}

func waitsAfterLowerCounter(d *drill) {
	k, restart := d.holdUnseen("restart(n*,forget)")
	d.delayHolder(holderLag)
	restart()
	d.wantKeptAgainstRival(k)
}

// waitsAfterLowerCounterThanHello has a rival that has not asked for any name yet.
func waitsAfterLowerCounterThanHello(d *drill) {
	k := d.hold()
	d.advance(checkEvery)
	d.delayHolder(holderLag)
	d.injectFaults("restart(n*,forget)")
	d.wantKeptAgainstRival(k)
}

// waitsAfterSecondLoss has the nodes restart again before anything has raised their counters.
func waitsAfterSecondLoss(d *drill) {
	k, restart := d.holdUnseen("restart(n*,forget)")
	restart()
	d.poll(rival, contestedName)
	d.advance(holderLag)
	d.delayHolder(holderLag)
	restart()
	d.wantKept(k)
}

// failDials has the rival find the nodes down, and the holder come late when they are back.
func (d *drill) failDials(loss func()) {
	d.injectFaults("down(n*)")
	d.poll(rival, contestedName)
	d.advance(3 * moment)
	d.delayHolder(holderLag)
	loss()
	d.injectFaults("up(n*)")
}

func waitsAfterFailedDial(d *drill) {
	k, restore := d.holdUnseen("restore(n*,0s)")
	d.failDials(restore)
	d.wantKept(k)
}

func waitsAfterFailedFirstDial(d *drill) {
	k := d.hold()
	d.failDials(d.prepare("restart(n*,forget)"))
	d.wantKept(k)
}

// waitsThroughSecondReconnect demands that a short pause does not replace a long one.
func waitsThroughSecondReconnect(d *drill) {
	k, restore := d.holdUnseen("restore(n*,0s)")
	d.failDials(restore)
	d.advance(2 * redialAfter)
	d.injectFaults("hangup(c1->n*)")
	d.wantKept(k)
}

// waitsAfterLateRefusal has the nodes refuse writes from just after the rival's reconnect until long
// after its pause. The holder comes in between, and is not accepted either.
func waitsAfterLateRefusal(d *drill) {
	const refusal = 2 * time.Second
	k, restart := d.holdUnseen("restart(n*,forget)")
	d.delayHolder(moment + refusal + holderLag/2)
	restart()
	d.poll(rival, contestedName)
	d.advance(moment)
	refuseWrites := func(refuse bool) {
		for _, s := range d.servers {
			s.busy, s.refusesWrites = refuse, refuse
		}
	}
	refuseWrites(true)
	p := d.clients[rival].running
	for _, peer := range p.peers { // as a real host does after a failed write
		p.do(func() { p.machine.Link(peer.node).RequireHello(p.now) })
	}
	d.advance(refusal)
	refuseWrites(false)
	d.wantKept(k)
}

func waitsAfterFailover(d *drill) {
	k, failOver := d.holdUnseen("failover(c0->n0,0s)")
	failOver()
	d.wantKeptAgainstRival(k)
}

// waitsAfterRecentPromotion has a rival whose first connection is to the new master.
func waitsAfterRecentPromotion(d *drill) {
	failOver := d.prepare("failover(c0->n0,0s)")
	k := d.hold()
	failOver()
	d.wantKeptAgainstRival(k)
}

func waitsAfterQuickReconnect(d *drill) {
	k, restore := d.holdUnseen("restore(n*,0s)")
	d.delayHolder(client.RedialInterval + moment/2)
	restore()
	d.wantKeptAgainstRival(k)
}

// waitsAfterUnnoticedClose has the rival write before its machine knows that the connection has ended.
func waitsAfterUnnoticedClose(d *drill) {
	d.clients[rival].closeLag = holderLag
	k, restart := d.holdUnseen("restart(n*,forget)")
	d.delayHolder(holderLag)
	restart()
	d.advance(moment)
	d.wantKeptAgainstRival(k)
}

// waitsForOwnRestores has the holder learn of its loss only after the pause. An acquire of another
// name would raise the counters meanwhile.
func waitsForOwnRestores(d *drill) {
	k := d.hold()
	d.injectFaults("restart(n0,forget)")
	link := d.clients[holder].running.machine.Link(0)
	d.within(moment, "the pause begins", func() bool { return link.PausedUntil() != 0 })
	d.injectFaults("slow(n0->c0,1200ms)")
	d.advance(moment)
	d.injectFaults("slow(n0->c0,0s)")
	d.within(nextRenewal, "the other name is acquired", d.poll(holder, otherName))
	d.wantKept(k)
}

// waitsWithJoin has a newer lease that could join the restarted node, which the holder needs for its quorum.
func waitsWithJoin(d *drill) {
	d.injectFaults("partition(c0->n2)")
	k := d.hold()
	d.injectFaults("down(n0)")
	newer := d.acquire(bystander, otherName, client.Request{})
	d.delayHolder(holderLag / 2)
	d.injectFaults("restart(n0,forget)", "up(n0)")
	d.wantKept(k, newer)
}

// dropsVoteOfRestartedNode has a round get its second vote after the first voter has restarted.
func dropsVoteOfRestartedNode(d *drill) {
	d.acquire(holder, otherName, client.Request{}) // so that the process reconnects at once
	d.injectFaults("partition(c0->n2)", "freeze(n1)")
	d.begin(holder, contestedName, client.Request{Mode: d.mode})
	d.advance(moment)
	d.injectFaults("restart(n0,forget)")
	d.advance(moment)
	d.injectFaults("thaw(n1)")
	d.begin(rival, contestedName, client.Request{})
	d.wantKept()
}

// resumesWithin releases a name during the pause, when its waiter cannot use the wake.
func resumesWithin(limit time.Duration, fault string) func(*drill) {
	return func(d *drill) {
		k := d.hold()
		d.acquire(rival, otherName, client.Request{})
		waiter := d.begin(rival, contestedName, client.Request{})
		d.advance(moment + d.net.upTo(time.Second))
		d.injectFaults(fault)
		d.advance(moment)
		d.release(k)
		d.within(limit-2*moment, "the waiter wins", waiter.holds)
	}
}

// resumesWithRunningClients demands that a new client's pause counts from the promotion.
func resumesWithRunningClients(d *drill) {
	d.injectFaults("failover(c0->n0,0s)")
	d.advance(1500 * time.Millisecond)
	d.within(700*time.Millisecond, "a free name is acquired", d.poll(rival, contestedName))
	d.warmUp(bystander)
}

// resumesAtOnceWhenIdle has the nodes close an idle connection, long after a loss.
func resumesAtOnceWhenIdle(d *drill) {
	d.warmUp(rival)
	d.injectFaults("restart(n*,forget)")
	d.advance(checkEvery + 2*time.Second)
	d.injectFaults("hangup(c*->n*)")
	d.advance(2 * time.Second)
	d.warmUp(rival)
}

// resumesAtOnceAfterUnusedConnections has a host that reconnects at once whenever the nodes close its
// idle connection, as that of package quorum does.
func resumesAtOnceAfterUnusedConnections(d *drill) {
	d.warmUp(rival)
	for _, fault := range []string{"restart(n*,forget)", "hangup(c*->n*)", "hangup(c*->n*)"} {
		d.advance(2 * time.Second)
		d.injectFaults(fault)
		d.advance(moment)
		for _, p := range d.clients[rival].running.peers {
			p.do(p.sendHello)
		}
	}
	d.advance(5 * moment)
	d.warmUp(rival)
}
