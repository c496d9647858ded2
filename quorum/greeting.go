package quorum

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

const (
	// greetLimit bounds one request about the guard: dialling, a TLS handshake, a read and a change.
	greetLimit = 2 * time.Second
	// greetPause and maxGreetPause space greetings of a node that is down.
	greetPause    = 10 * time.Millisecond
	maxGreetPause = 250 * time.Millisecond
	// refusalPause spaces greetings of a node that we do not accept.
	refusalPause = time.Second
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
	recordAfter    core.Instant
	// underWay: a greeting is running. None begins before greetAfter: greeter waits for that.
	greeter    *time.Timer
	underWay   bool
	greetAfter core.Instant
	greeted    core.Instant // when the last one began
	failures   int
	// refusal is why the node's vote is not accepted; lastErr is why it could
	// not be reached.
	refusal, lastErr error
	// met is closed when the first greeting has ended.
	met    chan struct{}
	isDown bool // reported as down, and not as up since
}

// askWithin gives one request a deadline of its own. Under a shared one, a node that is far
// away would never get to the last of several steps.
func askWithin[Q, R any](ctx context.Context, limit time.Duration, ask func(context.Context, Q) (R, error), request Q) (R, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return ask(ctx, request)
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
	h := protocol.Hello{Keys: p.backend.keys, Conf: p.backend.conf, Nonce: newNonce(), Record: p.record, Former: p.former}
	if p.suspect != "" {
		h.Intent, h.Suspect = p.suspectAs, p.suspect
	}
	p.underWay, p.record = true, ""
	go p.greet(h)
}

// greetIfDue greets a node that is about to be used, if it was lost or the last time is long
// ago. Nobody asks a node that is not used. The lock is held.
func (p *peer) greetIfDue() {
	if now := p.backend.now; now >= p.greetAfter && (!p.link.Ready() || now.Sub(p.greeted) >= fitnessEvery) {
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

// accuse has the node put in quarantine, unless it shows another guard by now. The lock is held.
func (p *peer) accuse(guard string, as protocol.Intent) {
	p.suspect, p.suspectAs = guard, as
	p.link.Regreet(p.backend.now)
	p.greetSoon() // it may be voting for others
}

// greet introduces us to the node and takes in its answer.
func (p *peer) greet(h protocol.Hello) {
	b := p.backend
	sent := b.clock.Now()
	reply, err := p.hello(b.ctx, h)
	if err == nil {
		err = p.hear(sent, reply)
	}

	b.lock()
	defer b.unlock()
	if p.greeted == 0 {
		close(p.met)
	}
	p.underWay, p.greeted = false, sent
	if h.Record != "" {
		b.chores--
	}
	if err == nil {
		err = p.judge(reply)
	}
	if err != nil {
		b.processes.identify(p, "")
		p.putOff(b.now, err)
		b.client.Refuse(b.now, p.index, p.refusal != nil)
	} else {
		p.welcome(reply)
		if p.suspect == h.Suspect || p.suspect != reply.Guard {
			p.suspect = ""
		} else { // it came up while this greeting was under way
			p.accuse(p.suspect, p.suspectAs)
		}
	}
	if p.record != "" {
		p.greetNow()
	}
}

// hear takes in which process has answered a greeting, and what its clock shows. It
// returns an error if that does not let us use the node yet.
func (p *peer) hear(sent core.Instant, r protocol.HelloReply) error {
	b := p.backend
	now := b.lock()
	// Another process may be on another machine. But the leases of a durable node were kept,
	// and end by its clock.
	if r.RunID != p.runID && !r.Durable {
		p.link.Clock.Forget()
	}
	p.runID = r.RunID
	b.client.ReadClock(now, p.index, sent, r.Time)
	p.link.Took(now.Sub(sent)) // so that the first call has time enough
	if r.Changed {
		p.recordAfter = 0 // what it has kept is gone
	}
	p.reading = b.readClock(sent, now, r)
	survey := b.compareClocks()
	b.unlock()
	if survey != nil {
		if <-survey.over; !survey.decided {
			return errUndecided
		}
	}
	return nil
}

// judge returns why the node's vote cannot be accepted.
func (p *peer) judge(r protocol.HelloReply) error {
	p.noteShown(r)
	if err := p.backend.unfit(r); err != nil {
		return err
	}
	if r.Standing == protocol.StandingMismatch {
		return p.backend.mismatch(r.Guard)
	}
	if other := p.backend.processes.identify(p, r.RunID); other != nil {
		// Or it was, and the two have changed places: the other one is to look.
		go other.recheck()
		return sameServer(other.node.Name())
	}
	p.backend.learn(r)
	return nil
}

// welcome accepts the node.
func (p *peer) welcome(r protocol.HelloReply) {
	if p.refusal != nil && r.Standing != protocol.StandingQuarantined {
		p.backend.cfg.Logger.Info("redlock: node may vote again", "node", p.node.Name())
		p.tell(backend.Event{Kind: backend.EventNodeAccepted})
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
	p.backend.client.Admit(p.backend.now, p.index, core.Standing{Guard: r.Guard, Durable: r.Durable, ByClock: r.ByClock})
}

// putOff notes why the node does not vote, and when to greet it again.
func (p *peer) putOff(now core.Instant, err error) {
	err = asRefusal(err)
	if !errors.Is(err, backend.ErrUnfit) && !errors.Is(err, backend.ErrMismatch) && !isOutdated(err) && err != errUndecided {
		p.refusal = nil
		p.noteDown(err)
		p.greetAfter = now.Add(pauseAfter(p.failures))
		p.failures++
		return
	}
	if p.refusal == nil || p.refusal.Error() != err.Error() {
		p.backend.cfg.Logger.Warn("redlock: node does not vote", "node", p.node.Name(), "reason", err)
		p.tell(backend.Event{Kind: backend.EventNodeRefused, Err: err})
	}
	p.refusal, p.lastErr = err, nil
	p.greetAfter = now.Add(refusalPause)
}

// asRefusal turns what a server cannot or may not do into an UnfitError.
func asRefusal(err error) error {
	var c *protocol.CallError
	switch {
	case !errors.As(err, &c):
	case c.Denied:
		return notPermitted(err)
	case c.Several:
		return severalServers()
	case c.Mode != "":
		e := wrongMode(c.Mode)
		e.Err = err
		return e
	case c.Version != "":
		if e := tooOld(c.Version); e != nil {
			return e
		}
	}
	return err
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
