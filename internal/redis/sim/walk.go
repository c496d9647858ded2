package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/nodemodel"
	"example.com/redlock/internal/redis/protocol"
)

// A walk is a short random run that checks only tokens. Their order must not depend on timing, so a walk
// has no clock. Any lease may expire on any node at any moment, and a message may arrive arbitrarily late,
// even after its sender has given up. Any node may lose its data and vote again later (walkloss.go). Each
// step picks one of the possible next events. Walks find bugs in milliseconds that take full runs minutes.
type walk struct {
	rnd   *rand.Rand
	now   monotime.Instant // counts steps
	cfg   Config
	nodes []walkNode
	// withDataLoss allows nodes to lose their data.
	withDataLoss bool
	// keepsTraces is false if leases leave no traces. A client that finds one raises its
	// token, which hides mistakes in the first round.
	keepsTraces bool
	walkers     []*walker // by client
	messages    []*message
	history     []*Hold
	log         []logEntry
	err         error // set by checkFloor
}

// walkNode is a node in a walk.
type walkNode struct {
	*nodemodel.Node
	backup     *nodemodel.Node // the snapshot that a data loss may restore
	guard      string          // the node's latest guard, which all clients know
	quarantine walkQuarantine
}

// logEntry is a line of a walk's trace. It is formatted only if the walk fails.
type logEntry struct {
	at     monotime.Instant
	format string
	args   []any
}

// walker is a process in a walk: a client.Host whose hellos take no time.
type walker struct {
	*walk
	client  int
	machine *client.Machine
	attempt *client.Attempt // the latest attempt
	// unreachable is a node that this process never reaches, or -1. It makes quorums overlap in fewer nodes.
	unreachable int
}

// message is a batch in flight.
type message struct {
	execution
	from  *walker
	node  int
	batch *client.Batch
}

// walkClock is the constant time on all clocks. Each client therefore proposes the largest token that it
// has seen plus one, so that different clients often propose the same token.
const walkClock = 1

// walkSteps is the number of steps in a walk.
const walkSteps = 60

// Walk runs one walk and returns the number of tokens granted. If a check fails, it also returns the steps
// that led to the error.
func Walk(seed uint64) (granted int, steps []string, err error) {
	rnd := stream(seed, streamConfig)
	n, withDataLoss := pick(rnd, 2, 3, 3, 4, 5, 5), rnd.IntN(2) == 0
	if withDataLoss {
		n = pick(rnd, n, 3)
	}
	w := &walk{
		rnd: rnd, now: 1, withDataLoss: withDataLoss, keepsTraces: seed%4 == 0,
		cfg: Config{Nodes: n, Quorum: client.Majority(n), MaxTTL: time.Hour, Readers: pick(rnd, 0, 0, 0.3)},
	}
	for client := range 2 + rnd.IntN(2) {
		unreachable := -1
		if w.withDataLoss {
			unreachable = rnd.IntN(n+1) - 1
		}
		w.walkers = append(w.walkers, w.newWalker(client, unreachable))
	}
	for i := range n {
		model := nodemodel.New(fmt.Sprint("n", i))
		hello := model.Hello(protocol.Hello{Keys: keyspace, Conf: w.cfg.conf(), Intent: protocol.IntentDeclareNew}, walkClock)
		w.nodes = append(w.nodes, walkNode{Node: model, backup: model.Clone(), guard: hello.Guard})
	}
	for range walkSteps {
		w.now++
		w.step()
	}
	err = cmp.Or(CheckTokens(w.history, false), w.err)
	if err != nil {
		for _, s := range w.log {
			steps = append(steps, fmt.Sprintf("%d: ", s.at)+fmt.Sprintf(s.format, s.args...))
		}
	}
	return len(w.history), steps, err
}

// step runs one random event. Most of the resulting messages are delivered immediately, because a useful
// walk has many leases and only a few late messages.
func (w *walk) step() {
	node, client := w.rnd.IntN(len(w.nodes)), w.rnd.IntN(len(w.walkers))
	old := len(w.messages)
	switch what := w.rnd.IntN(12); {
	case what < 3:
		for i := range w.nodes {
			if what > 0 || i == node {
				w.expire(i)
			}
		}
		w.begin(client)
	case what == 3 && w.withDataLoss:
		w.backUpOrLoseData(node)
	case what < 9 && w.advanceQuarantine():
	case old > 0:
		w.deliverOrFail(w.messages[w.rnd.IntN(old)])
	}
	for i := old; i < len(w.messages); i++ {
		if m := w.messages[i]; w.rnd.IntN(4) != 0 {
			w.deliverOrFail(m)
		}
	}
	w.messages = slices.DeleteFunc(w.messages, func(m *message) bool { return m.done })
}

// expire ends the lease on a node.
func (w *walk) expire(i int) {
	w.notef("the lease expires on n%d", i)
	w.nodes[i].Delete(keyspace.Lease(lockNames[0]))
}

// begin starts a new attempt for a client, and abandons its previous attempt.
func (w *walk) begin(index int) {
	w.walkers[index].giveUp()
	if w.rnd.IntN(2) == 0 {
		w.walkers[index] = w.newWalker(index, w.walkers[index].unreachable) // a new process, which has seen no tokens
	}
	k := w.walkers[index]
	r := client.Request{
		Name: lockNames[0], ID: fmt.Sprintf("c%x%022d%08x", index, w.now, 0), TTL: time.Hour, MinValidity: 1, MaxAttempts: 1, NoRenew: true,
	}
	if w.rnd.Float64() < w.cfg.Readers {
		r.Mode = protocol.Shared
	}
	k.attempt = k.machine.NewAttempt(r)
	k.machine.Do(w.now, k.attempt, client.EventBegin)
	k.serve()
}

// deliverOrFail lets the node execute all or part of a message, or tells the sender that the call has failed.
func (w *walk) deliverOrFail(m *message) {
	defer m.from.serve()
	m.done = m.node == m.from.unreachable
	if m.done || w.rnd.IntN(20) == 0 {
		w.notef("c%d gives up a call to n%d", m.from.client, m.node)
		m.from.machine.HandleFailure(w.now, m.batch, &client.Fault{Kind: client.FaultDown}, true)
	} else {
		w.read(m)
	}
}

func (w *walk) read(m *message) {
	for !m.done && w.rnd.IntN(10) != 0 {
		if op, a := m.step(w.nodes[m.node].Node, walkClock); op != nil {
			w.notef("n%d: %s %d by %s: %v, counter %d", m.node, op.Kind.String(), op.Token, shortID(op.ID), a.Code, a.Counter)
		}
		if !w.keepsTraces {
			w.nodes[m.node].Delete(keyspace.Trace(lockNames[0]))
			w.nodes[m.node].Delete(keyspace.Traces(lockNames[0]))
		}
	}
	if m.done {
		m.from.machine.HandleReply(w.now, m.batch, &m.reply)
	} else if m.set.Code != 0 {
		w.notef("n%d has read only the SET of c%d: %v", m.node, m.from.client, m.set.Code)
	}
}

func (w *walk) notef(format string, args ...any) {
	w.log = append(w.log, logEntry{w.now, format, args})
}

func (w *walk) newWalker(index, unreachable int) *walker {
	k := &walker{walk: w, client: index, unreachable: unreachable}
	k.machine = client.NewMachine(w.cfg.machine(0, ""), k)
	return k
}

// giveUp ends the round or the lease.
func (k *walker) giveUp() {
	if k.attempt != nil {
		k.machine.Do(k.now, k.attempt, client.EventCancel)
		k.machine.Do(k.now, k.attempt, client.EventRelease)
		k.serve()
	}
}

// serve sends hellos and batches one node at a time, so that a token is proposed before all floors are known.
func (k *walker) serve() {
	first := k.rnd.IntN(len(k.nodes))
	for i := range k.nodes {
		node := (first + i) % len(k.nodes)
		if k.machine.Link(node).NeedsHello() {
			k.machine.ReadClock(k.now, node, k.now, walkClock)
			k.machine.Admit(k.now, node, client.NodeInfo{Guard: k.nodes[node].guard})
		}
		if f := k.machine.NextBatch(k.now, node); f != nil {
			k.messages = append(k.messages, &message{execution{call: &f.Call}, k, node, f})
		}
	}
}

// Notify implements client.Host.
func (k *walker) Notify(now monotime.Instant, a *client.Attempt, e client.Effect) {
	if e.Kind == client.EffectWon {
		k.notef("%s holds with token %d", shortID(a.ID()), a.Token())
		k.history = append(k.history, &Hold{
			Client: k.client, Shared: a.Request().Mode == protocol.Shared, Token: a.Token(), Called: a.StartedAt(), Start: now,
		})
	}
}

// Blocked implements client.Host. It blocks nothing, because the trailer alone must keep a quarantined
// node's vote from counting.
func (*walker) Blocked(monotime.Instant, int, protocol.Kind) *client.Fault { return nil }

// The rest of client.Host has nothing to do in a walk.

func (*walker) ClockMoved(monotime.Instant, int, time.Duration)  {}
func (*walker) RolledBack(monotime.Instant, int, string)         {}
func (*walker) BatchFailed(monotime.Instant, int, *client.Fault) {}
func (*walker) Wall() int64                                      { return walkClock }
func (*walker) Clocks() monotime.Clocks                          { return monotime.Clocks{Wall: walkClock / 1000} }
