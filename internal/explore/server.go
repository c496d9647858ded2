package explore

import (
	"fmt"
	"hash/maphash"
	"regexp"
	"strconv"
	"strings"

	"example.com/redlock/internal/answer"
	"example.com/redlock/internal/nodemodel"
	"example.com/redlock/internal/protocol"
)

// server is a node at one moment.
type server struct {
	model *nodemodel.Node
	deaf  [maxClients]bool // processes that do not listen
	ticks int              // of its clock
	sum   uint64

	served  map[*message]*service
	next    *server // a tick later
	without [maxClients]*server
}

// service is what a node does with a request.
type service struct {
	after  *server
	answer *message
	pushes queue
	occurred
}

// newServer returns a blank node that knows its configuration. All have the same name,
// because nodes that are in the same state are interchangeable.
func (p *parts) newServer() *server {
	model := nodemodel.New("n")
	s := &server{model: model}
	model.Hello(protocol.Hello{Conf: conf, Intent: protocol.Declare}, s.clock())
	for process := range maxClients {
		model.Listen(processID(process), true)
	}
	return p.server(s)
}

func processID(process int) string { return fmt.Sprintf("%032x", 0xc0+process) }

// clock is the time that the node tells.
func (s *server) clock() int64 { return epoch + int64(s.ticks)*nodeTick.Microseconds() }

// server returns the one object for the state of s.
func (p *parts) server(s *server) *server {
	text := relative(s.model.AppendState(nil, s.clock()), s.clock()/1000)
	for process, deaf := range s.deaf {
		if deaf {
			text = append(text, byte(process))
		}
	}
	s.sum = maphash.Bytes(p.seed, text)
	if met, ok := p.servers[s.sum]; ok {
		return met
	}
	s.served = map[*message]*service{}
	p.servers[s.sum] = s
	return s
}

var digits = regexp.MustCompile(`\d+`)

// relative has the state of a node tell its times from now. They are the only numbers in
// it that are as large as the epoch.
func relative(state []byte, now int64) []byte {
	return digits.ReplaceAllFunc(state, func(number []byte) []byte {
		if ms, err := strconv.ParseInt(string(number), 10, 64); err == nil && ms >= epoch/1000 {
			return strconv.AppendInt([]byte("@"), ms-now, 10)
		}
		return number
	})
}

// serve has a node carry out a request.
func (p *parts) serve(s *server, m *message) *service {
	if did, known := s.served[m]; known {
		return did
	}
	model := s.model.Clone()
	reply := model.Apply(&protocol.Call{
		Guard: conf.Guard(model.Life()), MaxTTL: conf.MaxTTL, Assign: times.Assign.Milliseconds(),
		Life: times.Life.Milliseconds(), Ops: []protocol.Op{m.op},
	}, s.clock())
	did := &service{answer: p.message(content{op: m.op, answer: reply.Answers[0], age: m.age})}
	for _, push := range model.TakePushes() {
		push.Time = 0 // no clock leaps here, and the states are fewer
		did.pushes = did.pushes.push(p.message(content{push: push}))
	}
	s.notice(m.op, did)
	did.after = p.server(&server{model: model, deaf: s.deaf, ticks: s.ticks})
	s.served[m] = did
	return did
}

// later returns the node a tick later.
func (p *parts) later(s *server) *server {
	if s.next == nil {
		s.next = p.server(&server{model: s.model.Clone(), deaf: s.deaf, ticks: s.ticks + 1})
	}
	return s.next
}

// unheard returns the node once it has noticed that a process does not listen any more.
func (p *parts) unheard(s *server, process int) *server {
	if s.without[process] == nil {
		c := &server{model: s.model.Clone(), deaf: s.deaf, ticks: s.ticks}
		c.model.Listen(processID(process), false)
		c.deaf[process] = true
		s.without[process] = p.server(c)
	}
	return s.without[process]
}

// notice notes what is remarkable about what a node does.
func (s *server) notice(op protocol.Op, did *service) {
	keys, now := protocol.Keyspace{}, s.clock()
	_, held := s.model.Get(keys.Lease(name), now)
	handed, _ := s.model.Field(keys.Waiters(name), "assigned")
	lapses := !held && handed != "" && (op.Kind == protocol.Wait || op.Kind == protocol.Release)
	did.add(handOverLapses, lapses)
	for waiter, text := range s.model.Fields(keys.Waiters(name)) {
		e, ok := protocol.ParseEntry(waiter, text)
		other := ok && !strings.HasPrefix(handed, e.ID[:answer.StemDigits])
		did.add(placesLapse, other && lapses && strings.Contains(handed, e.Client))
		did.add(placeLapses, ok && !held && e.Deadline < now/1000)
	}
	ticket, done := s.model.Score(keys.Line(name), op.Place.Waiter), did.answer.answer.Code == protocol.Done
	did.add(changesTicket, op.Kind == protocol.Wait && ticket != 0 && op.Place.Ticket != 0 && ticket != op.Place.Ticket)
	did.add(handsOver, len(did.pushes) > 0)
	did.add(liftsCounter, op.Kind == protocol.Raise && done)
	did.add(joins, op.Kind == protocol.Join && done)
	_, rests := s.model.Field(keys.Waiters(name), "rest")
	did.add(joinsAtRest, op.Kind == protocol.Join && done && rests && !held)
	did.add(refusesToExtend, op.Kind == protocol.Extend && did.answer.answer.Code == protocol.Broken)
}
