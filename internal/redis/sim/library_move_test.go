package sim

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/quorum"
)

// moveRun is a libraryRun whose locks move from the first half of its nodes to the second. Config.MaxTTL is that of
// the new nodes.
type moveRun struct {
	*libraryRun
	// half is the number of nodes in each configuration.
	half      int
	oldMaxTTL time.Duration
}

// runMove moves the locks to other nodes while their holders keep renewing them. Old nodes lose their fences, so that
// the holders can reclaim their leases. In every third run max-ttl is lowered, and the new nodes restart empty as soon
// as the change has succeeded. No old holder may be left when a new client gets its lock.
func runMove(t *testing.T, seed uint64) *Counts {
	r := newMoveRun(t, seed, seed%3 == 0)
	return r.play(func(w *wire) quorum.Node { return w }, func(ttl time.Duration) time.Duration { return r.upTo(r.upTo(ttl / 2)) })
}

// runHastyMove is runMove with a change that does not wait for the old leases, as when it is interrupted and the new nodes
// then lose their fences. The old nodes lose theirs only after the holders have seen them, which must then keep the
// holders from reclaiming.
func runHastyMove(t *testing.T, seed uint64) *Counts {
	r := newMoveRun(t, seed, false)
	return r.play(func(w *wire) quorum.Node { return hidesLeases{w} }, func(ttl time.Duration) time.Duration { return ttl*2/5 + r.upTo(ttl/5) })
}

// hidesLeases is a node on which a change finds no lease to wait for.
type hidesLeases struct{ *wire }

func (h hidesLeases) Scan(ctx context.Context, s protocol.Scan) (protocol.ScanReply, error) {
	reply, err := h.wire.Scan(ctx, s)
	reply.Names = nil
	return reply, err
}

func newMoveRun(t *testing.T, seed uint64, lowers bool) *moveRun {
	rnd := stream(seed, streamVariant)
	half := pick(rnd, 1, 1, 3)
	c := Config{
		Seed: seed, Nodes: 2 * half, Quorum: client.Majority(2 * half), Clients: 2, Names: 2, Readers: 0.3,
		MaxTTL: pick(rnd, 10*time.Second, 30*time.Second), Drift: monotime.Drift{Rate: 0.01, Floor: 2 * time.Millisecond},
		Latency: time.Duration(50+rnd.IntN(2000)) * time.Microsecond, Jitter: 50 * time.Microsecond,
		NodeOffset: make([]time.Duration, 2*half), ClientOffset: make([]time.Duration, 2),
	}
	r := &moveRun{libraryRun: newLibraryRun(t, c, nil), half: half, oldMaxTTL: c.MaxTTL}
	if lowers {
		r.oldMaxTTL = 2 * time.Minute // well beyond the quarantine of an empty node
	}
	return r
}

// play runs the move. via is how the operator reaches a node, and lossAfter chooses when the old nodes lose their
// fences, given the holders' TTL.
func (r *moveRun) play(via func(*wire) quorum.Node, lossAfter func(ttl time.Duration) time.Duration) *Counts {
	direct := func(w *wire) quorum.Node { return w }
	ctx, stop := context.WithCancel(r.t.Context())
	ttl := (r.oldMaxTTL - r.upTo(r.oldMaxTTL/4)).Truncate(time.Millisecond)
	before := r.openOn(r.connect(0, 0, direct), r.oldMaxTTL)
	if _, err := before.Init(ctx, &redlock.InitOptions{Force: true}); err != nil {
		r.violation("declaring the nodes: %v", err)
	}
	for name := range r.Names {
		r.holdUntil(ctx, before, 0, name, &redlock.AcquireOptions{TTL: ttl, Mode: r.randomMode()})
	}
	advanceTime(r.upTo(ttl))

	lossAt := time.Now().Add(time.Second/10 + lossAfter(ttl)) // after the fences
	restore := r.snapshots()
	r.background.Go(func() {
		sleepUntil(lossAt)
		r.loseFences(restore)
	})
	operator := r.openOn(r.connect(1, r.half, via), r.MaxTTL)
	_, err := operator.backend.Reconfigure(ctx, r.connect(1, 0, via))
	_ = operator.Close(ctx)
	if err != nil {
		r.violation("reconfigure: %v", err)
	}
	if r.oldMaxTTL > r.MaxTTL {
		r.count("move: max-ttl lowered")
		for _, n := range r.nodes[r.half:] {
			n.Restart(false)
		}
	}

	after := r.openOn(r.connect(1, r.half, direct), r.MaxTTL)
	for name := range r.Names {
		r.holdUntil(ctx, after, 1, name, &redlock.AcquireOptions{TTL: r.MaxTTL, Wait: 3*r.oldMaxTTL + time.Minute})
		r.count("move: granted on the new nodes")
	}
	advanceTime(time.Second)
	stop()
	r.background.Wait()
	_, _ = before.Close(r.t.Context()), after.Close(r.t.Context())
	return r.finish()
}

func (r *moveRun) randomMode() redlock.Mode {
	if r.chance(r.Readers) {
		return redlock.Shared
	}
	return redlock.Exclusive
}

// connect returns a client's wires to the half of the nodes that begins at first.
func (r *moveRun) connect(client, first int, via func(*wire) quorum.Node) (nodes []quorum.Node) {
	for i := first; i < first+r.half; i++ {
		nodes = append(nodes, via(&wire{Client: r.nodes[i].Client(), testbed: r.testbed, client: client, node: i, crashed: new(atomic.Bool)}))
	}
	return nodes
}

func (r *moveRun) openOn(nodes []quorum.Node, maxTTL time.Duration) *wiredLocker {
	b, err := quorum.New(nodes, &quorum.Config{MaxTTL: maxTTL, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		r.t.Fatal(err)
	}
	lk, err := hidden.NewLocker(b, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	return &wiredLocker{Locker: lk, backend: b}
}

// holdUntil acquires a lock, and holds it in the background until ctx or the lease ends.
func (r *moveRun) holdUntil(ctx context.Context, lk *wiredLocker, client, name int, o *redlock.AcquireOptions) {
	called := r.now()
	l, err := lk.Acquire(ctx, lockNames[name], o)
	if err != nil {
		r.violation("progress: c%d does not get %s: %v", client, lockNames[name], err)
		return
	}
	h := r.beginHold(&Hold{
		Name: name, Client: client, Shared: o.Mode == redlock.Shared, Token: uint64(l.Token()), ByClock: l.TokenByClock(), Called: called,
	})
	r.background.Go(func() {
		select {
		case <-ctx.Done():
		case <-l.Context().Done():
		}
		r.endHold(h, l)
	})
}

// snapshots returns a function for each old node that restores its present data.
func (r *moveRun) snapshots() (restore []func()) {
	for _, n := range r.nodes[:r.half] {
		restore = append(restore, n.Snapshot())
	}
	return restore
}

// loseFences makes most old nodes restart empty, or from their snapshots.
func (r *moveRun) loseFences(restore []func()) {
	for i, n := range r.nodes[:r.half] {
		switch r.intN(5) {
		case 0, 1:
			r.count("move: fence lost in an empty restart")
			n.Restart(false)
		case 2, 3:
			r.count("move: fence lost to a snapshot")
			restore[i]()
			n.Restart(true)
		}
	}
}
