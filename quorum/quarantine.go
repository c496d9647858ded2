package quorum

import (
	"context"
	"errors"
	"log/slog"
	mathrand "math/rand/v2"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// watchQuarantineEvery is the longest pause between two claims of the time that has passed.
const watchQuarantineEvery = time.Second

// whyOut returns why the node, which is in quarantine, does not vote.
func (p *peer) whyOut() error {
	return p.backend.roster.WhyQuarantined(p.quarantine, p.backend.clock.Awake())
}

// enterQuarantine takes in that the node does not vote.
func (p *peer) enterQuarantine(r protocol.HelloReply) {
	now := p.backend.clock.Awake()
	if p.quarantine == nil || p.quarantine.Guard != r.Guard {
		p.quarantine = p.backend.roster.NewQuarantine(r, now)
		p.backend.roster.EstimateFromStamp(p.quarantine, r, p.backend.wall(), now)
		p.tellQuarantine(now)
		if !p.quarantine.StampDone { // it may be over already
			stopTimer(&p.watcher)
			p.watchIn(0)
		}
	}
	p.quarantine.Saw(now, time.Duration(r.Credit)*time.Millisecond)
	p.armWatcher()
}

// tellQuarantine is no warning if the time is over, and only the lift is left to do.
func (p *peer) tellQuarantine(awake monotime.Instant) {
	level, left, err := slog.LevelWarn, p.quarantine.EstimatedLeft(awake), p.whyOut()
	if left == 0 && !p.quarantine.StampDone {
		level = slog.LevelInfo
	}
	p.backend.cfg.Logger.Log(p.backend.ctx, level, "redlock: node does not vote, "+p.quarantine.LogReason(), "node", p.node.Name(), "reason", err)
	p.tell(backend.Event{Kind: backend.EventNodeQuarantined, Took: left, Err: err})
}

// leaveQuarantine takes in that the node votes.
func (p *peer) leaveQuarantine(r protocol.HelloReply) {
	if p.quarantine == nil {
		return
	}
	p.quarantine = nil
	var basis error
	if r.ByClock {
		basis = errByClock
	}
	p.backend.cfg.Logger.Info("redlock: node votes again", "node", p.node.Name(), "tokens_by_clock", r.ByClock)
	p.tell(backend.Event{Kind: backend.EventNodeLifted, Err: basis})
}

var errByClock = errors.New("too few nodes knew the latest tokens: the order of new ones depends on clocks")

// armWatcher makes watch run in a while, or when the quarantine is over.
func (p *peer) armWatcher() {
	if p.watcher != nil || p.backend.isShut() {
		return
	}
	// Clients that learned of it together must not look together for ever: where clocks are
	// in doubt, each would undo what the other has just recorded, and begin another quarantine.
	in := watchQuarantineEvery - mathrand.N(watchQuarantineEvery/2)
	p.quarantine.Require(p.backend.roster.QuarantineTime(p.quarantine))
	if left := p.quarantine.Left(p.backend.clock.Awake()); left > 0 {
		in = min(in, left+time.Millisecond)
	}
	p.watchIn(in)
}

func (p *peer) watchIn(d time.Duration) {
	p.watcher = time.AfterFunc(d, func() { p.watch(p.backend.ctx) })
}

// watch claims the time that the quarantine has lasted, and ends it if that is
// enough.
func (p *peer) watch(ctx context.Context) {
	p.backend.lock()
	stopTimer(&p.watcher)
	q := p.quarantine
	if q == nil || p.backend.isShut() {
		p.backend.unlock()
		return
	}
	p.armWatcher()
	p.backend.watching.Add(1)
	defer p.backend.watching.Done()
	p.backend.unlock()

	reply, err := p.claim(ctx, q)
	changed := err != nil || !reply.Known // it may have died: then it is no quarantine that it is waited for
	if lasted, over := p.over(q); !changed && over && reply.Credit >= lasted.Milliseconds() {
		changed = p.Lift(ctx, q, lasted.Milliseconds(), p.mayLift)
	}
	if changed && !p.backend.isClosed() { // Close would wait
		p.greetAfresh()
	}
}

// claim tells the node for how long its quarantine has lasted, and takes in what others claimed.
func (p *peer) claim(ctx context.Context, q *membership.Quarantine) (protocol.WatchReply, error) {
	stamp, reckoned := p.reckon(ctx, q)
	p.backend.lock()
	credit := q.Credit(p.backend.clock.Awake())
	p.backend.unlock()
	reply, err := p.ClaimCredit(ctx, q, credit, stamp)
	if err == nil {
		p.backend.lock()
		q.Saw(p.backend.clock.Awake(), time.Duration(reply.Credit)*time.Millisecond)
		q.StampDone = q.StampDone || reckoned
		p.backend.unlock()
	}
	return reply, err
}

// reckon takes in the time that has passed since the quarantine was stamped, or returns a stamp to
// store. Once is enough: from then on this client watches.
func (p *peer) reckon(ctx context.Context, q *membership.Quarantine) (stamp string, done bool) {
	b := p.backend
	b.lock()
	before, done := q.Credit(b.clock.Awake()), q.StampDone
	b.unlock()
	if done {
		return "", true
	}
	clocks := b.roster.ReadClocks(ctx, b.wall)
	clocks.Credit = before
	credit, stamp, done := client.ClaimCredit(q.Stamp, clocks, b.cfg.Quorum, b.cfg.DriftRate)
	b.lock()
	defer b.unlock()
	q.Saw(b.clock.Awake(), credit)
	return stamp, done
}

// over reports whether the quarantine has lasted long enough, and how long that is.
func (p *peer) over(q *membership.Quarantine) (lasted time.Duration, over bool) {
	p.backend.lock()
	defer p.backend.unlock()
	q.Require(p.backend.roster.QuarantineTime(q))
	return q.Need(), q.Left(p.backend.clock.Awake()) == 0 && !q.Fenced
}

// mayLift reports whether the node may count on from its clock, if that is what
// its floor rests on.
func (p *peer) mayLift(sure bool, others []client.TokenReport) bool {
	p.backend.lock()
	defer p.backend.unlock()
	if p.quarantine == nil {
		return true // somebody else has lifted it; the node will say so
	}
	lift := p.quarantine.Lift(sure, p.backend.cfg.CounterOnly && !p.quarantine.Whole, p.backend.cfg.Quorum, others, p.backend.votingBut(p))
	if lift == client.LiftRefused && !p.quarantine.Stuck {
		p.quarantine.Stuck = true
		p.backend.cfg.Logger.Error("redlock: node stays in quarantine: too few nodes know the latest tokens, and CounterOnly is set",
			"node", p.node.Name())
	}
	return lift == client.LiftNow
}

// votingBut is how many other nodes vote, as far as is known.
func (b *Backend) votingBut(p *peer) int {
	count := 0
	for _, other := range b.peers {
		if other != p && other.link.Votes(b.now) {
			count++
		}
	}
	return count
}

// claimLast claims the time that has passed in all quarantines: a client that is closed early
// has watched them, too. A stamp or a lift takes more round trips, and gets more time.
func (b *Backend) claimLast(ctx context.Context) {
	wait.Each(b.peers, func(p *peer) {
		b.lock()
		q := p.quarantine
		stuck, reckoned := q != nil && q.Stuck, q != nil && q.StampDone
		b.unlock()
		if q == nil {
			return
		}
		limit := client.DefaultTimeout
		if _, over := p.over(q); over && !stuck {
			limit = membership.RequestTimeout
		} else if !reckoned {
			limit = membership.StampTimeout
		}
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		var wg sync.WaitGroup // a Conn of the user's may not heed ctx
		wg.Go(func() { p.watch(ctx) })
		wait.Group(ctx, &wg)
	})
}
