package client

import (
	"fmt"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// rig is the Host of a client whose nodes do all that they are asked, when the test says so.
type rig struct {
	*Machine
	t   *testing.T
	now Instant
	// ahead is by how much each node's clock is.
	ahead    []time.Duration
	attempts int
	wentBack bool
}

var rigGuard = protocol.Guard{Life: "life", Conf: "conf"}

// rigTimeout is after how long a node of a rig is silent.
const rigTimeout = 100 * time.Millisecond

// newRig has greeted a node for each clock.
func newRig(t *testing.T, ahead ...time.Duration) *rig {
	r := &rig{t: t, now: origin, ahead: ahead}
	r.Machine = NewMachine(Config{
		Client: "client", Nodes: len(ahead), Quorum: Majority(len(ahead)), Drift: drift,
		MaxTTL: time.Minute, NodeTimeout: rigTimeout, ConnectWait: time.Second, CheckTransitions: true,
	}, r)
	for node := range ahead {
		r.greet(node)
		r.SetSubscribed(r.now, node, true)
	}
	return r
}

func (r *rig) Blocked(Instant, int, protocol.Kind) *Fault { return nil }
func (r *rig) Notify(Instant, *Attempt, Effect)           {}
func (r *rig) ClockMoved(Instant, int, time.Duration)     {}
func (r *rig) RolledBack(Instant, int, string)            { r.wentBack = true }
func (r *rig) BatchFailed(Instant, int, *Fault)           {}
func (r *rig) Wall() int64                                { return clockAt(r.now, 0) }

func (r *rig) greet(node int) {
	r.ReadClock(r.now, node, r.now, clockAt(r.now, r.ahead[node]))
	r.Admit(r.now, node, NodeInfo{Guard: rigGuard.String()})
}

// begin has a caller ask for a name, for 10 s.
func (r *rig) begin(name string) *Attempt {
	r.attempts++
	a := r.NewAttempt(Request{
		Name: name, ID: fmt.Sprintf("%024x%08x", r.attempts, 0), TTL: 10 * time.Second, MinValidity: time.Second, NoRenew: true,
	})
	r.Do(r.now, a, EventBegin)
	return a
}

// hold returns a lease that the nodes have granted.
func (r *rig) hold(name string, nodes ...int) *Attempt {
	r.t.Helper()
	a := r.begin(name)
	for _, node := range nodes {
		r.land(r.take(node, "acquire"))
	}
	if !a.Held() {
		r.t.Fatalf("%s is not held: %+v", name, a.Verdict())
	}
	return a
}

// take demands the next batch to a node: its operations, as "extend 3*acquire", or "" for none.
func (r *rig) take(node int, want string) *Batch {
	r.t.Helper()
	f, got := r.NextBatch(r.now, node), ""
	for i, run := 0, 1; f != nil && i < len(f.Call.Ops); i++ {
		switch ops := f.Call.Ops[i:]; {
		case len(ops) > 1 && ops[1].Kind == ops[0].Kind:
			run++
		case run > 1:
			got, run = fmt.Sprintf("%s %d*%s", got, run, ops[0].Kind.String()), 1
		default:
			got += " " + ops[0].Kind.String()
		}
	}
	if got = got[min(1, len(got)):]; got != want {
		r.t.Fatalf("at %v node %d gets %q, want %q", r.now.Sub(origin), node, got, want)
	}
	return f
}

// land answers a batch with success, unless that is changed.
func (r *rig) land(f *Batch, changes ...func(*protocol.Reply)) {
	var reply protocol.Reply
	reply.Time, reply.Guard, reply.Life = clockAt(r.now, r.ahead[f.link.node]), rigGuard.String(), rigGuard.Life
	for _, op := range f.Call.Ops {
		code := protocol.Done
		if op.Kind == protocol.Acquire {
			code = protocol.Granted
		}
		reply.Answers = append(reply.Answers, protocol.Answer{Code: code, Counter: max(op.Token, 1) - 1})
	}
	for _, change := range changes {
		change(&reply)
	}
	r.HandleReply(r.now, f, &reply)
}

// pass lets time go by, with every timer on time.
func (r *rig) pass(d time.Duration) {
	end := r.now.Add(d)
	for r.Due().Reached(end) {
		r.now = max(r.now, r.Due())
		r.Tick(r.now)
	}
	r.now = end
}
