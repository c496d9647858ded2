package quorum

import (
	"context"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

const (
	// greetPause and maxGreetPause space greetings of a node that is down.
	greetPause    = 10 * time.Millisecond
	maxGreetPause = 250 * time.Millisecond
	// refusalPause spaces greetings of a node that we do not accept.
	refusalPause = time.Second
	// fitnessEvery is how often a node that is used is asked whether it is still fit to vote.
	fitnessEvery = client.HelloInterval
)

// greeting is what a peer knows from introducing itself to its node.
type greeting struct {
	// runID is the process that was greeted last.
	runID string
	// suspect is a guard that is no longer to be trusted: the next greeting says so, as
	// protocol.Suspect or protocol.Leapt.
	suspect   string
	suspectAs protocol.Intent
	// record, unless empty, is what the next greeting has the node keep of its clock, in
	// place of former. No other is taken there before recordAfter.
	record, former string
	recordAfter    monotime.Instant
	// underWay: a greeting is running. None begins before greetAfter: greeter waits for that.
	greeter    *time.Timer
	underWay   bool
	greetAfter monotime.Instant
	greeted    monotime.Instant // when the last one began
	failures   int
	// outrun tells that the node has changed while a greeting was under way.
	outrun bool
	// refusal is why the node's vote is not accepted; lastErr is why it could
	// not be reached.
	refusal, lastErr error
	// met is closed when the first greeting has ended.
	met    chan struct{}
	isDown bool // reported as down, and not as up since
}

// pauseAfter is how long to wait after so many failures to reach a node.
func pauseAfter(failures int) time.Duration { return min(greetPause<<min(failures, 10), maxGreetPause) }

// greetNow begins a greeting, unless one is under way. A node that votes goes on voting
// meanwhile. The lock is held.
func (p *peer) greetNow() {
	if p.underWay || p.backend.isShut() {
		return
	}
	stopTimer(&p.greeter)
	h := p.backend.roster.NewHello(protocol.Greet)
	h.Record, h.Former = p.record, p.former
	if p.suspect != "" {
		h.Intent, h.Suspect = p.suspectAs, p.suspect
	}
	p.underWay, p.outrun, p.record = true, false, ""
	go p.greet(h)
}

// greetIfDue greets a node that is about to be used, if it was lost or the last time is long
// ago. Nobody asks a node that is not used. The lock is held.
func (p *peer) greetIfDue() {
	every := fitnessEvery
	if p.unsure {
		every = refusalPause
	}
	if now := p.backend.now; now >= p.greetAfter && (!p.link.Ready() || now.Sub(p.greeted) >= every) {
		p.greetNow()
	}
}

// greetSoon greets the node as soon as its pause is over. The lock is held.
func (p *peer) greetSoon() {
	if pause := p.greetAfter.Sub(p.backend.now); pause <= 0 {
		p.greetNow()
	} else if p.greeter == nil && !p.underWay {
		p.greeter = time.AfterFunc(pause, p.recheck)
	}
}

// recheck is greetNow for a caller without the lock.
func (p *peer) recheck() {
	p.backend.lock()
	defer p.backend.unlock()
	p.greetNow()
}

// greetAfresh is recheck after a change. A greeting that is under way may have missed that, so
// another follows it.
func (p *peer) greetAfresh() {
	p.backend.lock()
	defer p.backend.unlock()
	p.outrun = p.underWay
	p.greetNow()
}

// meetQuorum waits until the first greetings of a quorum have ended. They take many round trips
// with TLS, behind Sentinel or in a cluster, and what follows waits for one only.
func (b *Backend) meetQuorum(ctx context.Context) {
	b.lock()
	if b.greetedOnce < b.cfg.Quorum && !b.isClosed() {
		for _, p := range b.peers {
			p.greetIfDue()
		}
	}
	b.unlock()
	select {
	case <-b.quorumMet:
	case <-ctx.Done():
	case <-b.closing.Done():
	}
}

// accuse has the node put in quarantine, unless it shows another guard by now. The lock is held.
func (p *peer) accuse(guard string, as protocol.Intent) {
	p.suspect, p.suspectAs = guard, as
	p.link.RequireHello(p.backend.now)
	p.greetSoon() // it may be voting for others
}

// greet introduces us to the node and takes in its answer.
func (p *peer) greet(h protocol.Hello) {
	b := p.backend
	sent := b.clock.Now()
	reply, err := p.SayHello(b.ctx, h)
	if err == nil {
		p.hear(sent, reply)
	}

	b.lock()
	defer b.unlock()
	if p.greeted == 0 {
		p.noteMet()
	}
	p.underWay, p.greeted = false, sent
	if h.Record != "" {
		b.chores--
	}
	if err == nil {
		err = p.Judge(reply)
	}
	if err != nil {
		p.ForgetServer()
		p.putOff(b.now, err)
		b.client.Refuse(b.now, p.Index, p.refusal != nil)
	} else {
		p.welcome(reply)
		if p.suspect == h.Suspect || p.suspect != reply.Guard {
			p.suspect = ""
		} else { // it came up while this greeting was under way
			p.accuse(p.suspect, p.suspectAs)
		}
	}
	if p.record != "" || p.outrun {
		p.greetNow()
	}
}

// noteMet takes in that the first greeting has ended. The lock is held.
func (p *peer) noteMet() {
	b := p.backend
	close(p.met)
	b.greetedOnce++
	if b.greetedOnce == b.cfg.Quorum {
		close(b.quorumMet)
	}
}

// sharpen returns a reply with a clock reading that is worth comparing, and when that was asked for.
// A first hello includes the dial and the login, so it reads the clock again on the open connection.
func (p *peer) sharpen(sent monotime.Instant, r protocol.HelloReply) (monotime.Instant, protocol.HelloReply) {
	b := p.backend
	now := b.clock.Now()
	if !client.ReadClock(sent, now, r.Time).Wide() {
		return sent, r
	}
	again, err := wait.Within(b.ctx, membership.RequestTimeout, p.node.Hello, b.roster.NewHello(protocol.Look))
	if err != nil || again.RunID != r.RunID {
		return sent, r
	}
	r.Time, r.Record = again.Time, again.Record
	return now, r
}

// hear takes in which process has answered a greeting, and what its clock shows. It
// waits for the survey that this may need.
func (p *peer) hear(sent monotime.Instant, r protocol.HelloReply) {
	b := p.backend
	b.lock()
	known := r.RunID == p.runID
	b.unlock()
	if !known { // else extensions may be waiting, and the next greeting is soon enough
		sent, r = p.sharpen(sent, r)
	}
	now := b.lock()
	defer b.unlock()
	// Another process may be on another machine. But the leases of a durable node were kept,
	// and end by its clock.
	if !known && !r.Durable {
		p.link.Clock.Forget()
	}
	p.runID = r.RunID
	b.client.ReadClock(now, p.Index, sent, r.Time)
	p.link.ObserveRoundTrip(now.Sub(sent)) // so that the first call has time enough
	if r.Changed {
		p.recordAfter = 0 // what it has kept is gone
	}
	if b.cfg.BestEffort {
		return
	}
	p.reading = b.readClock(sent, now, r)
	survey := b.compareClocks()
	switch {
	case survey == nil:
		p.setUnsure(false)
	case known && b.judgeClocks()[p.Index].Unsure:
		p.setUnsure(true)
	default:
		b.unlock()
		<-survey.over
		b.lock()
		p.setUnsure(!survey.decided || survey.unsure[p.Index])
	}
}

// welcome accepts the node.
func (p *peer) welcome(r protocol.HelloReply) {
	if p.refusal != nil && !p.unsure && r.Standing != protocol.StandingQuarantined {
		p.tellAccepted()
	}
	p.failures, p.refusal, p.lastErr, p.greetAfter = 0, nil, nil, 0
	if r.Standing == protocol.StandingQuarantined {
		p.enterQuarantine(r)
	} else {
		p.leaveQuarantine(r)
	}
	if p.isDown {
		p.isDown = false
		p.backend.cfg.Logger.Info("redlock: node answers again", "node", p.node.Name())
		p.tell(backend.Event{Kind: backend.EventNodeUp})
	}
	p.backend.client.Admit(p.backend.now, p.Index, client.NodeInfoOf(r))
}

// putOff notes why the node does not vote, and when to greet it again.
func (p *peer) putOff(now monotime.Instant, err error) {
	err = membership.AsRefusal(err)
	if !membership.IsRefusal(err) {
		p.refusal = nil
		p.noteDown(err)
		p.greetAfter = now.Add(pauseAfter(p.failures))
		p.failures++
		return
	}
	if p.refusal == nil || p.refusal.Error() != err.Error() {
		p.tellRefused(err)
	}
	p.refusal, p.lastErr = err, nil
	p.greetAfter = now.Add(refusalPause)
}

func (p *peer) tellRefused(why error) {
	p.backend.cfg.Logger.Warn("redlock: node does not vote", "node", p.node.Name(), "reason", why)
	p.tell(backend.Event{Kind: backend.EventNodeRefused, Err: why})
}

func (p *peer) tellAccepted() {
	p.backend.cfg.Logger.Info("redlock: node may vote again", "node", p.node.Name())
	p.tell(backend.Event{Kind: backend.EventNodeAccepted})
}

// noteDown notes that the node could not be reached or did not answer.
func (p *peer) noteDown(err error) {
	p.lastErr = err
	if p.isDown || p.backend.isClosed() {
		return
	}
	p.isDown = true
	p.backend.cfg.Logger.Warn("redlock: node does not answer", "node", p.node.Name(), "err", err)
	p.tell(backend.Event{Kind: backend.EventNodeDown, Err: err})
}
