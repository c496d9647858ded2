package sim

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/nodemodel"
	"example.com/redlock/internal/redis/protocol"
)

// server simulates a node. It adds a clock, connections and faults to a nodemodel.Node.
type server struct {
	*simulation
	index  int
	model  *nodemodel.Node
	starts int
	// failovers is how many masters the node has had before this one. Each has its own address.
	failovers int
	// The clock showed micros at clockSetAt, and has run at a speed of 1 + rate since.
	clockSetAt monotime.Instant
	micros     int64
	rate       float64
	// jumpedAheadAt is when the clock last jumped ahead, or zero.
	jumpedAheadAt monotime.Instant

	frozen barrier
	down   bool
	// busy makes the server answer every operation with an error, as Redis does during a long script.
	busy bool
	// refusesWrites makes best-effort hellos report that the server refuses writes.
	refusesWrites bool
	conns         []*conn
	// backups holds the snapshot that each fault will restore. lastLoss names the kind of the latest data loss.
	backups  map[Fault]*nodemodel.Node
	lastLoss string
	// lastLossAt is the time of that loss. needsQuarantine is set until the node has completed a
	// quarantine after it.
	lastLossAt      monotime.Instant
	needsQuarantine bool
	// quarantineStarts maps the guard of each quarantine to its start time.
	quarantineStarts map[string]monotime.Instant
	// promotedAt is when the server replaced a master, and replacedAt is when a replica replaced it.
	// Either may be zero.
	promotedAt, replacedAt monotime.Instant
}

// epoch is the time of day at which runs begin, in microseconds since 1970.
const epoch = 1_800_000_000_000_000

func newServer(sim *simulation, index int) *server {
	s := &server{
		simulation: sim, index: index, micros: epoch + sim.cfg.NodeOffset[index].Microseconds(), backups: map[Fault]*nodemodel.Node{},
		quarantineStarts: map[string]monotime.Instant{},
	}
	s.model = nodemodel.New(s.nextRunID())
	if sim.cfg.Placement == protocol.BehindSentinel {
		s.model.NextTerm()
	}
	s.setFloor(s.hello(protocol.Hello{Keys: keyspace, Conf: sim.cfg.conf(), Intent: protocol.IntentDeclareNew}).Guard)
	return s
}

func (s *server) nextRunID() string {
	s.starts++
	sum := sha256.Sum256(fmt.Appendf(nil, "n%d %d", s.index, s.starts))
	return hex.EncodeToString(sum[:20])
}

// clock is the node's time of day in microseconds since 1970.
func (s *server) clock() int64 {
	passed := float64(s.now.Sub(s.clockSetAt).Microseconds())
	return s.micros + int64(passed*(1+s.rate))
}

// adjustClock lets the clock jump by d and run at 1 + rate from now on.
func (s *server) adjustClock(d time.Duration, rate float64) {
	s.micros, s.clockSetAt, s.rate = s.clock()+d.Microseconds(), s.now, rate
	if d > 0 {
		s.jumpedAheadAt = s.now
	}
	// Delete expired keys now, as Redis does within a tenth of a second, so that they do not reappear if
	// the clock is set back later.
	s.model.Sweep(s.clock())
}

// inject applies a fault to the node.
func (s *server) inject(f Fault) {
	if loses, blank := f.losesData(); loses {
		s.lastLoss = string(f.Verb)
		if f.Verb == Restart && blank {
			s.lastLoss += " without data"
		}
		s.lastLossAt, s.needsQuarantine = s.now, true
	}
	if backup := s.backups[f]; backup != nil {
		s.model.Restore(backup)
	}
	switch f.Verb {
	case Freeze:
		s.frozen.closed = true
	case Thaw:
		s.frozen.open(s.net.rnd)
	case Down:
		s.down = true
		s.disconnect(Target{'c', -1})
	case Vanish:
		s.down = true
		s.eachConn(Target{'c', -1}, (*conn).orphan)
	case Up:
		s.down = false
	case HangUp:
		s.disconnect(f.From)
	case Reset:
		s.eachConn(f.From, (*conn).orphan)
	case Sever:
		s.eachConn(f.From, (*conn).sever)
	case Restart, Restore:
		s.disconnect(Target{'c', -1})
		s.model.Restart(s.nextRunID(), !f.Forget)
		s.frozen.open(s.net.rnd)
	case Promote: // the connections stay open
		s.model.Promote(s.nextRunID())
	case Failback:
		s.disconnect(Target{'c', -1})
		s.model.NextTerm()
	case Rewind: // leaves no evidence on the node, so no quarantine can be required
		s.needsQuarantine = false
	case Flush:
		s.model.Flush()
	case Evict:
		s.model.EvictExpiring(s.clock())
	case Squeeze:
		s.squeeze(f.Fraction)
	case Rate:
		s.adjustClock(0, f.Fraction)
	case Step:
		if s.cfg.OneMachine && s.hasTraceWithoutUptime() {
			s.counts.add("skipped: a second step during a dispute")
		} else {
			s.adjustClock(f.For, s.rate)
		}
	}
}

// disconnect closes the connections of some clients.
func (s *server) disconnect(clients Target) { s.eachConn(clients, func(c *conn) { c.closeAtNode(0) }) }

// eachConn calls f for the connections of some clients. f may remove them.
func (s *server) eachConn(clients Target, f func(*conn)) {
	for _, c := range slices.Clone(s.conns) {
		if clients.matches(c.index) {
			f(c)
		}
	}
}

// removeConn drops a connection that is closed.
func (s *server) removeConn(c *conn) {
	s.conns = slices.DeleteFunc(s.conns, func(other *conn) bool { return other == c })
	s.model.Listen(c.name, slices.ContainsFunc(s.conns, func(other *conn) bool { return other.subscribedAs(c.name) }))
}

// hello answers a client's hello, which may start a quarantine.
func (s *server) hello(h protocol.Hello) protocol.HelloReply {
	if h.BestEffort {
		defer s.checkPreserved(s.protectedState())
	}
	r := s.model.Hello(h, s.clock())
	r.Placement = s.cfg.Placement
	if s.cfg.HidesServerID {
		r.ServerID = ""
	}
	if s.refusesWrites && h.BestEffort {
		r.WriteRefusal = "NOREPLICAS"
	}
	if r.Placement == protocol.BehindSentinel && s.failovers > 0 {
		r.PromotedAgo = max(s.now.Sub(s.promotedAt), time.Millisecond)
	}
	s.counts.add("hello: " + string(r.Standing))
	if r.Changed && r.Standing == protocol.StandingQuarantined {
		s.quarantineStarts[r.Guard] = s.now
		s.counts.add("quarantine: begun after " + s.lastLoss)
		s.notef("is in quarantine after %s, with guard %s", s.lastLoss, r.Guard)
	}
	return r
}

// watch handles a client's report of elapsed quarantine time, or its request to lift the quarantine.
func (s *server) watch(w protocol.Watch) protocol.WatchReply {
	r := s.model.Watch(w, s.clock())
	s.counts.addEither(r.Known, "watch: known", "watch: unknown")
	if r.Known {
		s.checkCredit(w)
	}
	if r.Lifted {
		if away := s.now.Sub(s.lastLossAt); s.needsQuarantine && away < s.unknownLeaseWindow() && !s.misledByStamp {
			s.violation("quarantine: n%d votes again %v after it lost data", s.index, away)
		}
		s.needsQuarantine = false
		s.postponeSettling()
		s.counts.addEither(w.ByClock, "quarantine: over, floor by a clock", "quarantine: over, floor by counters")
		s.notef("votes again: floor %d, by clock %v", w.Floor, w.ByClock)
	}
	return r
}

// tokens reports the largest token that the node has issued.
func (s *server) tokens() client.TokenReport {
	stored, _ := s.model.Get(keyspace.Guard(), s.clock())
	r := s.model.Tokens(protocol.Tokens{Keys: keyspace, Guard: stored.Text}, s.clock())
	s.counts.addEither(r.Voting, "tokens: voting", "tokens: not voting")
	hello := protocol.HelloReply{Guard: stored.Text}
	return client.TokenReport{
		Ours: true, Binding: hello.Binding(), SelfStored: hello.SelfStored(), Voting: r.Voting, Highest: r.Highest, ByClock: r.ByClock,
	}
}

// call executes a call directly, bypassing the simulated network. A node that is down or frozen returns no answers.
func (s *server) call(c *protocol.Call) []protocol.Answer {
	r := &execution{call: c, done: s.down || s.frozen.closed}
	s.finish(r)
	return r.reply.Answers
}

// finish executes all remaining steps of a call.
func (s *server) finish(r *execution) {
	for !r.done {
		s.advance(r)
	}
}

// advance executes one step of a call.
func (s *server) advance(r *execution) {
	if r.call.BestEffort {
		defer s.checkPreserved(s.protectedState())
	}
	if s.busy && len(r.reply.Answers) < len(r.call.Ops) {
		r.reply.Answers = append(r.reply.Answers, protocol.Answer{Code: protocol.Failed, Err: "busy"})
		r.promises = append(r.promises, 0)
		return
	}
	op, a := r.step(s.model, s.clock())
	if op == nil {
		r.reply.NamedAgo = s.namedAgo()
		return
	}
	r.promises = append(r.promises, s.promise(op, a.Code, r.call.BestEffort))
	s.counts.answers[op.Kind][a.Code]++
	if s.trace != nil { // this is a hot path, so build the arguments only when tracing
		s.notef("%s %s by %s, place %q, number %d: %v, counter %d, queued %v, holder %q", op.Kind.String(), op.Name,
			shortID(leaseOf(op)), shortID(op.Place), op.Token+op.Ticket, a.Code, a.Counter, a.Queued, shortID(a.Holder))
	}
	if op.Kind == protocol.Release && a.Code == protocol.Done {
		s.checkReleased(op.ID)
	}
	s.noteAnswer(op, a)
	for _, w := range s.model.TakeWakes() {
		s.noteTurn(w.Place)
		s.publish(w)
	}
}

// publish sends a wake. Unlike a reply, a wake can be lost without breaking its connection.
func (s *server) publish(w protocol.Wake) {
	lost := s.net.chance(s.net.drop)
	s.counts.addEither(lost, "wake: lost", "wake: sent")
	s.notef("wakes %s, lost %v", shortID(w.Place), lost)
	for _, c := range s.conns {
		if c.subscribedAs(w.Client) && !lost {
			c.sendToClient(0, func() { c.onWake(w) })
		}
	}
}

func (s *server) notef(format string, args ...any) {
	if s.trace != nil {
		s.tracef("n%d  %s", s.index, fmt.Sprintf(format, args...))
	}
}
