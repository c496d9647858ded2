package client

import (
	"fmt"
	"testing"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

// testHost is a Host whose nodes answer only when the test tells them to, by default with success.
type testHost struct {
	*Machine
	t   *testing.T
	now Instant
	// ahead is how far each node's clock is ahead of ours.
	ahead      []time.Duration
	attempts   int
	rolledBack bool
	// jumped is how far the wall clock in Clocks has jumped.
	jumped time.Duration
}

var testGuard = protocol.Guard{Incarnation: "life", Conf: "conf"}

// testNodeTimeout is the NodeTimeout of a testHost.
const testNodeTimeout = 100 * time.Millisecond

// newTestHost returns a host with one admitted node for each clock.
func newTestHost(t *testing.T, ahead ...time.Duration) *testHost {
	h := &testHost{t: t, now: origin, ahead: ahead}
	h.Machine = NewMachine(Config{
		Client: "client", Nodes: len(ahead), Quorum: Majority(len(ahead)), Drift: drift,
		MaxTTL: time.Minute, NodeTimeout: testNodeTimeout, ConnectWait: time.Second, CheckTransitions: true,
	}, h)
	for node := range ahead {
		h.admit(node)
		h.SetSubscribed(h.now, node, true)
	}
	return h
}

func (h *testHost) Blocked(Instant, int, protocol.Kind) *Fault { return nil }
func (h *testHost) Notify(Instant, *Attempt, Effect)           {}
func (h *testHost) ClockMoved(Instant, int, time.Duration)     {}
func (h *testHost) RolledBack(Instant, int, string)            { h.rolledBack = true }
func (h *testHost) BatchFailed(Instant, int, *Fault)           {}
func (h *testHost) Wall() int64                                { return clockAt(h.now, 0) }

func (h *testHost) Clocks() monotime.Clocks {
	return monotime.Clocks{Wall: h.Wall()/1000 + h.jumped.Milliseconds(), Boot: "boot", Uptime: h.now.Sub(0).Milliseconds() + 1}
}

func (h *testHost) admit(node int) {
	h.ReadClock(h.now, node, h.now, clockAt(h.now, h.ahead[node]))
	h.Admit(h.now, node, NodeInfo{Guard: testGuard.String()})
}

// begin starts an attempt to acquire a lock with a TTL of 10 s.
func (h *testHost) begin(name string) *Attempt {
	h.attempts++
	a := h.NewAttempt(Request{
		Name: name, ID: fmt.Sprintf("%024x%08x", h.attempts, 0), TTL: 10 * time.Second, MinValidity: time.Second, NoRenew: true,
	})
	h.Do(h.now, a, EventBegin)
	return a
}

// hold returns a lease that the nodes have granted.
func (h *testHost) hold(name string, nodes ...int) *Attempt {
	h.t.Helper()
	a := h.begin(name)
	for _, node := range nodes {
		h.answer(h.wantBatch(node, "acquire"))
	}
	if !a.Held() {
		h.t.Fatalf("%s is not held: %+v", name, a.Verdict())
	}
	return a
}

// wantBatch returns the next batch for a node, and checks its operations. want has the form "extend
// 3*acquire", or is empty if there should be no batch. It leaves out the tidying at the end of a batch.
func (h *testHost) wantBatch(node int, want string) *Batch {
	h.t.Helper()
	batch, got := h.NextBatch(h.now, node), ""
	for i, run := 0, 1; batch != nil && i < len(batch.Call.Ops) && batch.Call.Ops[i].Kind != protocol.Tidy; i++ {
		switch ops := batch.Call.Ops[i:]; {
		case len(ops) > 1 && ops[1].Kind == ops[0].Kind:
			run++
		case run > 1:
			got, run = fmt.Sprintf("%s %d*%s", got, run, ops[0].Kind.String()), 1
		default:
			got += " " + ops[0].Kind.String()
		}
	}
	if got = got[min(1, len(got)):]; got != want {
		h.t.Fatalf("at %v node %d gets %q, want %q", h.now.Sub(origin), node, got, want)
	}
	return batch
}

// answer delivers a successful reply to a batch, after applying changes to the reply.
func (h *testHost) answer(batch *Batch, changes ...func(*protocol.Reply)) {
	var reply protocol.Reply
	reply.Time, reply.Guard, reply.Incarnation = clockAt(h.now, h.ahead[batch.link.node]), testGuard.String(), testGuard.Incarnation
	for _, op := range batch.Call.Ops {
		code := protocol.Done
		if op.Kind == protocol.Acquire {
			code = protocol.Granted
		}
		reply.Answers = append(reply.Answers, protocol.Answer{Code: code, Counter: max(op.Token, 1) - 1})
	}
	for _, change := range changes {
		change(&reply)
	}
	h.HandleReply(h.now, batch, &reply)
}

// advance moves the clock forward by d, and fires every timer on time.
func (h *testHost) advance(d time.Duration) {
	end := h.now.Add(d)
	for h.Due().Reached(end) {
		h.now = max(h.now, h.Due())
		h.Tick(h.now)
	}
	h.now = end
}
