package sim

import (
	"testing"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// TestLeaseSurvives covers the data losses after which a holder must keep its lease.
func TestLeaseSurvives(t *testing.T) {
	runDrill(t, "empty-restart", survivesOutage("down(n*)"))
	runDrill(t, "silent-death", survivesOutage("vanish(n*)"))
	runDrill(t, "old-snapshot", survivesOldData("restore(n*,0s)"))
	runDrill(t, "sentinel-failover", survivesOldData("failover(c0->n0,0s)"), behindSentinel)
	runDrill(t, "cluster-failover", survivesOldData("failover(c0->n0,0s)"), inCluster)
	runDrill(t, "expired-in-snapshot", survivesExpiryInSnapshot)
	runDrill(t, "earlier-break", survivesEarlierBreak, onThreeNodes)
	runDrill(t, "flush", survivesFlush)
	runDrill(t, "during-renewal", survivesLossDuringRenewal, onThreeNodes, withLongTimeout)
	runDrill(t, "slow-reclaim", survivesSlowReclaim)
	runDrill(t, "busy-node", survivesBusyNode)
	runDrill(t, "refused-reclaim", survivesRefusedReclaim)
	runDrill(t, "silent-third-node", survivesSilentThirdNode, onThreeNodes, withLongTimeout)
	runDrill(t, "frozen-node", survivesBesideFrozenNode, withLongTimeout, func(c *Config) { c.Nodes = 5 })
	runDrill(t, "min-hold", survivesWithMinHold)
}

// holdUnderContention acquires both locks for the holder, and starts a queued caller and a polling caller
// on the contested lock. It returns the leases that must survive.
func (d *drill) holdUnderContention() []*caller {
	leases := []*caller{d.hold(), d.acquire(holder, otherName, client.Request{})}
	if d.mode == protocol.Shared {
		leases = append(leases, d.acquire(bystander, contestedName, client.Request{Mode: protocol.Shared}))
	}
	d.begin(bystander, contestedName, client.Request{})
	d.poll(rival, contestedName)
	d.advance(moment + d.net.upTo(pick(d.rnd, moment, nextRenewal)))
	return leases
}

func survivesOutage(death string) func(*drill) {
	return func(d *drill) {
		leases := d.holdUnderContention()
		d.injectFaults(death)
		d.advance(pick(d.rnd, 0, d.net.upTo(longestOutage)))
		d.injectFaults("restart(n*,forget)", "up(n*)")
		d.wantKept(leases...)
	}
}

// survivesOldData brings the nodes back with the lease of an earlier holder.
func survivesOldData(loss string) func(*drill) {
	return func(d *drill) {
		earlier := d.acquire(rival, contestedName, client.Request{Mode: pick(d.rnd, protocol.Exclusive, protocol.Shared)})
		lose := d.prepare(loss)
		d.release(earlier)
		leases := d.holdUnderContention()
		lose()
		d.wantKept(leases...)
	}
}

// survivesExpiryInSnapshot restores a snapshot in which the lease has expired. Its counter has already
// reached the holder's token, although no rival has acquired the lock.
func survivesExpiryInSnapshot(d *drill) {
	k := d.hold()
	restore := d.prepare("restore(n*,0s)")
	d.advance(drillTTL + time.Second)
	restore()
	d.wantKept(k)
}

// survivesEarlierBreak restores one node to a snapshot in which earlier readers were broken, long after a
// reclaim on another node. A quorum stores the lease throughout.
func survivesEarlierBreak(d *drill) {
	d.mode = protocol.Shared
	earlier := d.hold()
	d.injectFaults(pick(d.rnd, "break(x0)", "free(x0)"))
	restore := d.prepare("restore(n1,0s)")
	d.release(earlier)
	k := d.hold()
	d.injectFaults("restart(n0,forget)")
	d.wantKept(k)
	restore()
	d.wantKept(k)
}

func survivesFlush(d *drill) {
	k := d.hold()
	d.injectFaults("flush(n*)")
	d.wantKept(k)
}

// survivesLossDuringRenewal makes a node lose an extension before the other nodes have answered.
func survivesLossDuringRenewal(d *drill) {
	k := d.hold()
	d.injectFaults("freeze(n1)", "freeze(n2)")
	d.sendEvent(k, client.EventExtend)
	d.advance(moment)
	d.injectFaults("restart(n0,forget)")
	d.advance(moment)
	d.injectFaults("thaw(n*)")
	d.within(moment, "n0 has the lease again", func() bool { return d.servers[0].has(contestedKey) })
	d.wantKept(k)
}

func survivesSlowReclaim(d *drill) {
	k := d.hold()
	d.injectFaults("restart(n*,forget)")
	d.awaitAnswer(protocol.Extend, protocol.Absent)
	d.injectFaults("slow(c0->n*,500ms)")
	d.advance(moment)
	d.injectFaults("slow(c0->n*,0s)")
	d.wantKept(k)
}

// survivesBusyNode fails the first attempt to restore a lease that is not being renewed, so only a retry
// can save it.
func survivesBusyNode(d *drill) {
	k := d.acquire(holder, contestedName, client.Request{Mode: d.mode, NoRenew: d.rnd.IntN(2) == 0})
	d.setBusy(true)
	d.injectFaults("restart(n*,forget)")
	d.advance(moment)
	d.sendEvent(k, client.EventStopRenewal)
	d.setBusy(false)
	d.within(holderLag, "the lease is stored again", func() bool { return d.stored(contestedKey) })
	d.wantKept(k)
}

func (d *drill) setBusy(busy bool) {
	for _, s := range d.servers {
		s.busy = busy
	}
}

// refuseReclaims restarts the nodes, and makes them return errors once they have reported the lease as missing.
func (d *drill) refuseReclaims() {
	d.injectFaults("restart(n*,forget)")
	for range d.servers {
		d.awaitAnswer(protocol.Extend, protocol.Absent)
	}
	d.setBusy(true)
}

func survivesRefusedReclaim(d *drill) {
	k := d.hold()
	d.warmUp(rival)
	d.refuseReclaims()
	d.poll(rival, contestedName)
	d.advance(moment + d.net.upTo(holderLag))
	d.setBusy(false)
	d.wantKept(k)
}

// survivesSilentThirdNode freezes the only node that could report a break. Its timeout is longer than the
// rival's pause, so the holder cannot afford to wait for it.
func survivesSilentThirdNode(d *drill) {
	k := d.hold()
	d.warmUp(rival)
	d.injectFaults("freeze(n2)", "restart(n0,forget)", "restart(n1,forget)")
	d.wantKeptAgainstRival(k)
}

func survivesBesideFrozenNode(d *drill) {
	k := d.hold()
	d.injectFaults("freeze(n1)", "restart(n0,forget)")
	d.within(moment, "n0 has the lease again", func() bool { return d.servers[0].has(contestedKey) })
	d.wantKept(k)
}

// survivesWithMinHold checks that a minimum hold is restored too, even after a snapshot that contains the
// lease but not the hold.
func survivesWithMinHold(d *drill) {
	k := d.acquire(holder, contestedName, client.Request{})
	losses := []string{"restart(n*,forget)", "restore(n*,0s)", "flush(n*)"}
	lose := d.prepare(losses[d.cfg.Seed%3])
	keep := protocol.Op{Kind: protocol.Copy, Name: lockNames[contestedName], Token: k.attempt.Token(), TTL: drillTTL.Milliseconds()}
	for _, s := range d.servers {
		s.call(s.operatorCall(keep))
	}
	end := d.now.Add(drillTTL)
	k.attempt.SetMinHold(end, false)
	d.advance(time.Second)
	lose()
	d.wantKept(k)
	d.release(k)

	d.advance(end.Sub(d.now) - 5*moment)
	d.within(10*moment, "the minimum hold ends", d.poll(rival, contestedName))
	if d.now < end.Add(-moment) {
		d.violation("drill: a rival has won %v before the end of the minimum hold", end.Sub(d.now))
	}
}
