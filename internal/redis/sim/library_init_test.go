package sim

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/redis/protocol"
)

// runInitAfterLoss makes all nodes lose their data at once, amid faults that lose none. As soon as a Locker has
// noticed the loss on any node, new processes keep running init, as a start-up script would. No node may then vote
// before its quarantine is over. In every third run the lost configuration was self-stored.
func runInitAfterLoss(t *testing.T, seed uint64) *Counts {
	c := GenerateConfig(seed)
	c.BeyondAssumptions = false
	script := scriptWithoutLosses(c)
	rnd := stream(seed, streamScript)
	loss := Fault{Verb: pick(rnd, Restart, Flush), To: Target{'n', -1}, At: time.Duration(rnd.Int64N(int64(c.FaultPeriod / 2)))}
	loss.Forget = loss.Verb == Restart
	script = append(script, loss)
	slices.SortStableFunc(script, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })

	r := newLibraryRun(t, c, script)
	if seed%3 == 0 {
		r.storeConfiguration()
	} else {
		r.declareNodes()
	}
	ctx, cancel := context.WithTimeout(t.Context(), c.FaultPeriod)
	defer cancel()
	if seed%2 == 0 {
		r.background.Go(func() { r.checkAsNewcomer(ctx, loss.At+time.Nanosecond) })
	}
	r.background.Go(func() { r.initAtEveryStart(ctx) })
	r.competeAndRecover()
	return r.finish()
}

// scriptWithoutLosses generates the faults of c that leave the nodes' data alone.
func scriptWithoutLosses(c Config) Script {
	return slices.DeleteFunc(GenerateScript(c), func(f Fault) bool {
		loses, _ := f.losesData()
		return loses
	})
}

// checkAsNewcomer begins the quarantines after d, as a client would that does not know the nodes.
func (r *libraryRun) checkAsNewcomer(ctx context.Context, d time.Duration) {
	advanceTime(d)
	for _, n := range r.nodes {
		reply, err := n.Hello(ctx, protocol.Hello{Keys: keyspace, Conf: r.conf(), Nonce: "5f"})
		if err == nil && reply.Changed {
			r.count("loss: a newcomer came first")
		}
	}
}

// initAtEveryStart runs init in one new Locker after another, from when the loss has been noticed until ctx ends.
func (r *libraryRun) initAtEveryStart(ctx context.Context) {
	for interval := minTimeout; ctx.Err() == nil; advanceTime(interval) {
		r.mu.Lock()
		noticed, lostAt := r.lossNoticed, r.nodes[0].lostAt
		r.mu.Unlock()
		if !noticed {
			continue
		}
		interval = r.upTo(r.MaxTTL)
		lk := r.open(r.intN(r.Clients))
		states, err := lk.Init(ctx, nil) // the faults may make it fail
		tooEarly := time.Since(lostAt) < r.MaxTTL
		_ = lk.Close(context.Background())
		for _, s := range states {
			if s.Err == nil && (s.Standing == "new" || s.Standing == "ok" && tooEarly) {
				r.violation("init: %s is %s, although its loss was noticed", s.Node, s.Standing)
			}
		}
		if err == nil && slices.ContainsFunc(states, func(s redlock.NodeState) bool { return s.Left > 0 }) {
			r.count("init: leaves the quarantine running")
		}
	}
}

// recordCheck decides from the guards alone whether a Locker has noticed a loss, so that a missing record is a
// violation. reply is the answer to h, which the Locker is about to get.
func (w *wire) recordCheck(h protocol.Hello, reply protocol.HelloReply) {
	guard, ok := protocol.ParseGuard(reply.Guard)
	if h.Intent != protocol.IntentCheck || h.BestEffort || !ok {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case guard.Conf != protocol.NoConf:
		w.sawConf = true
	case w.sawConf:
		w.lossNoticed = true
		w.counts.add("loss: noticed")
	}
}
