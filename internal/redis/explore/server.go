package explore

import (
	"strconv"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/nodemodel"
	"example.com/redlock/internal/redis/protocol"
)

var keys = protocol.Keyspace{Namespace: "lock"}

// server is one state of a node.
type server struct {
	node *nodemodel.Node
	// deaf is the set of processes that have stopped listening.
	deaf uint8
	sum  sum
}

// request is an operation on its way to a node.
type request struct {
	call *protocol.Call
	op   *protocol.Op
	sum  sum
}

// outcome is what a node makes of a request.
type outcome struct {
	after   *server
	wakes   []wake
	answer  protocol.Answer
	trailer protocol.Trailer
	sum     sum // of answer and trailer
}

type wake struct {
	*protocol.Wake
	sum sum
}

func (cfg *Config) guard(node int) string {
	g := protocol.Guard{Incarnation: "life", Conf: "conf"}
	if cfg.Floors[node] > 0 {
		g.Floor = uint64(micros(start)) + cfg.Floors[node]
	}
	return g.String()
}

func (cfg *Config) newServer(node int) *server {
	n := nodemodel.New("life")
	n.Set(keys.Guard(), nodemodel.Value{Text: cfg.guard(node)})
	if cfg.Counters[node] > 0 {
		n.SetScore(keys.Counters(), strconv.Itoa(protocol.Shard(name)), uint64(micros(start))+cfg.Counters[node])
	}
	if cfg.Kept > 0 && node < client.Majority(cfg.Nodes) {
		n.Set(keys.Kept(name), nodemodel.Value{Text: "kept", Expires: micros(start.Add(cfg.Kept)) / 1000})
	}
	for p := range cfg.processes() {
		n.Listen(clients[p], true)
	}
	return serverOf(n, 0)
}

func serverOf(n *nodemodel.Node, deaf uint8) *server {
	return &server{n, deaf, sumOf(string(n.AppendState([]byte{deaf}, 0)))}
}

// without returns the node after a process has died.
func (s *server) without(process int) *server {
	n := s.node.Clone()
	n.Listen(clients[process], false)
	return serverOf(n, s.deaf|1<<process)
}

func newRequest(call *protocol.Call, op *protocol.Op) request {
	r := request{call, op, sumOf(*op)}
	r.sum.add(sumOf(call.Guard))
	r.sum.add(sumOf(call.Clocks))
	r.sum.add(sumOf(call.Trailed()))
	return r
}

// serve has a node carry out a request. If split, it does the SET, or what follows half.
func (x *search) serve(s *state, node int, r request, split bool, half *outcome) *outcome {
	key := s.servers[node].sum
	key.add(r.sum)
	key.add(sum(s.now))
	if half != nil {
		key.add(half.sum)
	} else if split {
		key.add(0)
	}
	o := x.outcomes[key]
	if o == nil {
		o = s.servers[node].do(micros(s.now), r, split, half)
		x.outcomes[key] = o
	}
	s.servers[node] = o.after
	for _, w := range o.wakes {
		to := &s.wires[w.Client[0]-'0'][node]
		to.wakes = appended(to.wakes, w)
	}
	return o
}

func (s *server) do(now int64, r request, split bool, half *outcome) *outcome {
	n, o := s.node.Clone(), &outcome{}
	switch {
	case half != nil:
		o.answer = n.FrameCount(r.call, *r.op, half.answer, now)
	case split:
		o.answer = n.FrameSet(r.call, *r.op, now)
	default:
		o.answer = n.Do(r.call, *r.op, now)
	}
	for _, w := range n.TakeWakes() {
		o.wakes = append(o.wakes, wake{&w, sumOf(w)})
	}
	o.trailer, o.after, o.sum = n.Trailer(r.call, now), serverOf(n, s.deaf), sumOf(o.answer)
	o.sum.add(sumOf(o.trailer))
	return o
}

// operate has a node carry out an operator's command.
func (x *search) operate(s *state, node int, op protocol.Op) protocol.Answer {
	op.Name = name
	return x.serve(s, node, newRequest(&protocol.Call{Keys: keys, MaxTTL: ttl.Milliseconds(), Clocks: clocksAt(s.now)}, &op), false, nil).answer
}

// appended is append for a slice that states share.
func appended[T any](s []T, v T) []T { return append(s[:len(s):len(s)], v) }
