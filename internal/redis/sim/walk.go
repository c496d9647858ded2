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

// A walk looks at nothing but tokens, for which time does not matter: any
// lease may be gone from any node at any moment, any message may arrive at any
// later moment, or after its sender has given up; any node may forget, and
// then count again (walkloss.go). Each step is one of the things that could happen
// next. It finds in milliseconds what takes whole runs minutes to meet.
type walk struct {
	rnd   *rand.Rand
	now   monotime.Instant // counts steps
	cfg   Config
	nodes []walkNode
	// withDataLoss walks have nodes lose what they know.
	withDataLoss bool
	walkers      []*walker // by client
	messages     []*message
	history      []*Hold
	log          []logEntry
	err          error // of a floor
}

// walkNode is a node in a walk.
type walkNode struct {
	*nodemodel.Node
	backup     *nodemodel.Node // what it may come back with
	guard      string          // that it has shown last, to all clients
	quarantine walkQuarantine
}

// logEntry is a line of a walk's story. Most are never printed.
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
	attempt *client.Attempt // the last one
	// unreachable is a node that it never reaches, so that quorums share few nodes; -1 for none.
	unreachable int
}

// message is a batch on its way.
type message struct {
	execution
	from  *walker
	node  int
	batch *client.Batch
}

// walkClock is what all clocks show, always. So proposals are one more than what was seen, and
// those of different clients often are the same number.
const walkClock = 1

// walkSteps is how long a walk is.
const walkSteps = 60

// Walk makes one walk. It returns how many tokens were granted, and what must not
// happen with the steps to it.
func Walk(seed uint64) (granted int, steps []string, err error) {
	rnd := stream(seed, streamConfig)
	n, withDataLoss := pick(rnd, 2, 3, 3, 4, 5, 5), rnd.IntN(2) == 0
	if withDataLoss {
		n = pick(rnd, n, 3)
	}
	w := &walk{
		rnd: rnd, now: 1, withDataLoss: withDataLoss,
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

// step lets one thing happen. Most of the messages that follow from it arrive at once: a walk
// needs many leases, and few messages that are late.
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
	w.notef("n%d forgets the lease", i)
	w.nodes[i].Delete(keyspace.Lease(lockNames[0]))
}

// begin gives a client a new attempt. One that is under way is given up.
func (w *walk) begin(index int) {
	w.walkers[index].giveUp()
	if w.rnd.IntN(2) == 0 {
		w.walkers[index] = w.newWalker(index, w.walkers[index].unreachable) // it has seen nothing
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

// deliverOrFail has a node read a message or a part of it, or has its sender wait no longer.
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

// serve sends hellos and batches, node by node: a number is drawn before all floors are known.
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

// Blocked implements client.Host. It bars nothing: the trailer alone must keep a quarantine from voting.
func (*walker) Blocked(monotime.Instant, int, protocol.Kind) *client.Fault { return nil }

// The rest of client.Host has nothing to do in a walk.

func (*walker) ClockMoved(monotime.Instant, int, time.Duration)  {}
func (*walker) RolledBack(monotime.Instant, int, string)         {}
func (*walker) BatchFailed(monotime.Instant, int, *client.Fault) {}
func (*walker) Wall() int64                                      { return walkClock }
