package explore

import (
	"fmt"
	"slices"

	"example.com/redlock/internal/protocol"
)

// move is one thing that can happen next.
type move struct {
	kind occurrence
	// client is the index of the client, of the process (dies, hangs), or of the request
	// among those that went astray.
	client, node int8
}

// faultOf is the fault that a move is.
var faultOf = [moveKinds]Fault{
	answersSlowly: Delay, strays: Stray, doubles: Double, losesRequest: Loss, losesAnswer: Loss, losesPush: Loss,
	crashes: Crash, hangs: Crash, cancels: Cancel, breaks: Break, frees: Free, freezes: Freeze,
}

func (m move) String() string {
	return fmt.Sprintf("%s (client %d, node %d)", occurrenceNames[m.kind], m.client, m.node)
}

// moves appends all things that can happen next.
func (s *state) moves(list []move) []move {
	for i, about := range s.world().Clients {
		switch s.clients[i].phase {
		case idle:
			list = s.offer(list, i, 0, begins)
		case holding:
			list = s.offer(list, i, 0, releases)
		case waiting:
			list = s.offer(list, i, 0, cancels)
		}
		if s.mayDie(i) {
			list = s.offer(list, about.Process, 0, crashes, hangs)
		}
		for n := range s.world().Nodes {
			list = s.messages(list, i, n)
		}
	}
	for n := range s.world().Nodes {
		if s.paces[n] == stopped {
			list = s.offer(list, 0, n, thaws)
			continue
		}
		list = s.offer(list, 0, n, freezes)
		for i := range s.astray[n] {
			list = s.offer(list, i, n, arrivesLate)
		}
	}
	if s.left > 0 && s.world().Of&(Break|Free) != 0 && s.held() {
		list = s.offer(list, 0, 0, breaks, frees)
	}
	if s.mayPass() {
		list = s.offer(list, 0, 0, passes)
	}
	return list
}

// mayPass reports whether a tick can pass: what is due has been done, and the requests
// that are on their way may be delayed.
func (s *state) mayPass() bool {
	for i := range s.world().Clients {
		for n := range s.world().Nodes {
			if s.clients[i].misses(n) {
				return false
			}
		}
	}
	due := s.due()
	return due == 0 || due <= s.left && s.world().Of&Delay != 0
}

// calm reports whether the move is one that happens if nothing goes wrong, nobody comes
// and holders release at once.
func (m move) calm() bool { return faultOf[m.kind] == 0 && m.kind != begins && m.kind != thaws }

// calmMoves appends what can happen next if all is calm: a tick passes when nothing else is
// left.
func (s *state) calmMoves(list []move) []move {
	list = slices.DeleteFunc(s.moves(list), func(m move) bool { return !m.calm() })
	if len(list) > 1 {
		list = slices.DeleteFunc(list, func(m move) bool { return m.kind == passes })
	}
	return list
}

// offer appends those moves that may still happen.
func (s *state) offer(list []move, i, n int, kinds ...occurrence) []move {
	for _, kind := range kinds {
		if fault := faultOf[kind]; fault == 0 || s.left > 0 && s.world().Of&fault != 0 {
			list = append(list, move{kind, int8(i), int8(n)})
		}
	}
	return list
}

// messages appends the moves of what is on its way between client i and node n.
func (s *state) messages(list []move, i, n int) []move {
	l := &s.links[i][n]
	if len(l.answers) > 0 {
		list = s.offer(list, i, n, answers)
	}
	if len(l.pushes) > 0 {
		list = s.offer(list, i, n, pushes)
	}
	if s.clients[i].misses(n) {
		list = s.offer(list, i, n, misses)
	}
	if len(l.requests) == 0 || s.paces[n] == stopped {
		return list
	}
	list = s.offer(list, i, n, arrives, answersSlowly, losesRequest, losesAnswer, strays, doubles)
	if s.left > 0 && len(s.parts.serve(s.nodes[n], l.requests[0]).pushes) > 0 {
		list = s.offer(list, i, n, losesPush)
	}
	return list
}

// mayDie reports whether the process of client i can end now. It is asked once for each:
// for the first of its clients that has begun.
func (s *state) mayDie(i int) bool {
	for j, about := range s.world().Clients[:i] {
		if about.Process == s.world().Clients[i].Process && s.clients[j].phase != idle {
			return false
		}
	}
	return s.clients[i].phase != idle && s.clients[i].phase != dead
}

// make has the state become the one after the move.
func (s *state) make(m move) {
	if faultOf[m.kind] != 0 {
		s.left--
	}
	i, n := int(m.client), int(m.node)
	switch m.kind {
	case begins:
		s.begin(i)
	case releases, cancels:
		s.happen(i, event{kind: leaves})
	case answers:
		s.takeAnswer(i, n)
	case pushes:
		s.takePush(i, n)
	case misses:
		s.happen(i, event{kind: missed, node: n})
	case arrives, answersSlowly, losesAnswer, losesPush:
		s.arrive(m, s.nextRequest(i, n))
	case losesRequest:
		s.nextRequest(i, n)
	case strays:
		s.astray[n] = s.astray[n].push(s.parts.message(content{op: s.nextRequest(i, n).op}))
	case doubles:
		s.astray[n] = s.astray[n].push(s.parts.message(content{op: s.links[i][n].requests[0].op}))
	case arrivesLate:
		request := s.astray[n][i]
		s.astray[n] = s.astray[n].without(i)
		s.arrive(m, request)
	case crashes, hangs:
		s.crash(i, m.kind == crashes)
	case breaks, frees:
		s.breakLease(m.kind == frees)
	case freezes:
		s.paces[n] = stopped
	case thaws:
		s.paces[n] = catchingUp
	case passes:
		s.pass()
	}
}

func (s *state) nextRequest(i, n int) *message {
	l := &s.links[i][n]
	request := l.requests[0]
	l.requests = l.requests.without(0)
	return request
}

// arrive has a request reach its node, and what comes of it those whom it is for: right
// after, if nothing that was slow is on the same way.
func (s *state) arrive(m move, request *message) {
	n := int(m.node)
	did := s.parts.serve(s.nodes[n], request)
	s.nodes[n] = did.after
	s.parts.occurred |= did.occurred
	for _, p := range did.pushes {
		i := whose(p.push.Waiter)
		if s.clients[i].phase == dead || m.kind == losesPush {
			continue
		}
		l := &s.links[i][n]
		if l.pushes = l.pushes.push(p); len(l.pushes) == 1 && m.kind != answersSlowly {
			s.takePush(i, n)
		}
	}
	i := int(m.client)
	if m.kind == arrivesLate || m.kind == losesAnswer || s.clients[i].phase == dead {
		return
	}
	l := &s.links[i][n]
	if l.answers = l.answers.push(did.answer); len(l.answers) == 1 && m.kind != answersSlowly {
		s.takeAnswer(i, n)
	}
}

func (s *state) takeAnswer(i, n int) {
	l := &s.links[i][n]
	answer := l.answers[0]
	l.answers = l.answers.without(0)
	s.happen(i, event{answered, n, answer})
}

func (s *state) takePush(i, n int) {
	l := &s.links[i][n]
	push := l.pushes[0]
	l.pushes = l.pushes.without(0)
	s.happen(i, event{pushed, n, push})
}

// happen has an event happen to client i, and sends what it wants sent.
func (s *state) happen(i int, ev event) {
	was := s.clients[i]
	did := s.parts.react(was, ev)
	s.clients[i] = did.after
	s.parts.occurred |= did.occurred
	for _, p := range did.sent {
		if l := &s.links[i][p.node]; s.world().reaches(i, p.node) {
			l.requests = l.requests.push(p.message)
		}
	}
	if was.phase == holding && did.after.phase != holding {
		s.noteOver(was)
		s.broken[i] = 0
	}
	if did.has(withdraws) && s.reachesQuorum(i) {
		s.deserted |= 1 << i
	}
	for j, about := range s.world().Clients {
		// With a lease that lapses go the places of all who wait in that process.
		stuck := did.has(leaseLapses) && about.Process == s.world().Clients[i].Process
		if s.clients[j].phase != waiting || stuck {
			s.forget(j)
		}
	}
}

// begin has client i wait.
func (s *state) begin(i int) {
	for j := range s.world().Clients {
		share := s.clients[i].place.Mode == protocol.Shared && s.clients[j].place.Mode == protocol.Shared
		if s.world().Faults == 0 && !share && s.standsEverywhere(j) {
			s.before[i] |= 1 << j
		}
	}
	s.happen(i, event{kind: starts})
}

// crash ends a process. What it has sent still arrives. Nodes that notice pass its
// waiters over.
func (s *state) crash(process int, noticed bool) {
	for n := range s.world().Nodes {
		if noticed {
			s.nodes[n] = s.parts.unheard(s.nodes[n], process)
		}
		for i, about := range s.world().Clients {
			if about.Process == process {
				s.links[i][n].answers, s.links[i][n].pushes = nil, nil
			}
		}
	}
	for i, about := range s.world().Clients {
		if about.Process == process {
			s.happen(i, event{kind: dies})
		}
	}
}

// inspect returns what node n tells of the name.
func (s *state) inspect(n int) protocol.Answer {
	return s.parts.serve(s.nodes[n], s.parts.inspect).answer.answer
}

// held reports whether a quorum has given the name to the same.
func (s *state) held() bool {
	for n := range s.world().Nodes {
		same := 0
		for other := range s.world().Nodes {
			if id := s.inspect(n).Holder; id != "" && id == s.inspect(other).Holder {
				same++
			}
		}
		if same >= s.world().quorum() {
			return true
		}
	}
	return false
}

// breakLease has an operator ask all nodes who has the name, and to break that lease.
func (s *state) breakLease(now bool) {
	for n := range s.world().Nodes {
		id := s.inspect(n).Holder
		if id == "" || s.paces[n] == stopped {
			continue
		}
		// Without a proposal the node would number the next lease by its clock.
		op := protocol.Op{Kind: protocol.Break, Name: name, ID: id, Now: now, Proposal: 1}
		s.astray[n] = s.astray[n].push(s.parts.message(content{op: op}))
		for i := range s.world().Clients {
			c := s.clients[i]
			if _, its := c.place.Own(id); now && (its || id == protocol.SharedHolder && c.place.Mode == protocol.Shared) {
				s.freed |= 1 << i
			}
		}
	}
}

// pass lets a tick pass.
func (s *state) pass() {
	s.left -= s.due()
	s.noteBroken()
	for n := range s.world().Nodes {
		if s.paces[n] == catchingUp {
			s.paces[n] = steady
		}
		s.nodes[n] = s.parts.later(s.nodes[n])
		for i := range s.world().Clients {
			l := &s.links[i][n]
			l.requests, l.answers = s.parts.older(l.requests).fresh(), s.parts.older(l.answers)
		}
		s.astray[n] = s.parts.older(s.astray[n]).fresh()
	}
	for i := range s.world().Clients {
		if s.clients[i].phase != dead {
			s.happen(i, event{kind: ticks})
		}
	}
}

// due is how many requests another tick would delay.
func (s *state) due() int8 {
	count := int8(0)
	for n := range s.world().Nodes {
		if s.paces[n] == stopped {
			continue
		}
		for i := range s.world().Clients {
			for _, m := range s.links[i][n].requests {
				if m.age == 0 || s.paces[n] == catchingUp {
					count++
				}
			}
		}
		for _, m := range s.astray[n] {
			if m.op.Kind == protocol.Break {
				count++
			}
		}
	}
	return count
}
