package client

import (
	"strconv"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

func wokeWaiter(r *protocol.Reply) { r.Answers[0].Queued = true }

// handOver makes the process release a lock for which another process waits, on a single node.
func (h *testHost) handOver(name string) {
	h.Do(h.now, h.hold(name, 0), EventRelease)
	h.answer(h.wantBatch(0, "release"), wokeWaiter)
}

func TestWhenACallerRejoinsTheQueue(t *testing.T) {
	for name, test := range map[string]struct {
		meanwhile func(*testHost)
		want      string
	}{
		"at once":                {func(*testHost) {}, "enter"},
		"a little later":         {func(h *testHost) { h.advance(handedOverFor) }, "enter"},
		"much later":             {func(h *testHost) { h.advance(2 * handedOverFor) }, "acquire"},
		"without a subscription": {func(h *testHost) { h.SetSubscribed(h.now, 0, false) }, "acquire"},
		"after a release that woke no waiter": {func(h *testHost) {
			a := h.begin("a")
			h.answer(h.wantBatch(0, "enter"), func(r *protocol.Reply) { r.Answers[0].Code = protocol.Turn })
			h.answer(h.wantBatch(0, "acquire"))
			h.Do(h.now, a, EventRelease)
			h.answer(h.wantBatch(0, "release"))
		}, "acquire"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newTestHost(t, 0)
			h.handOver("a")
			test.meanwhile(h)
			a := h.begin("a")
			if h.wantBatch(0, test.want); test.want == "acquire" && a.place != "" {
				t.Error("the caller has tried the queue first")
			}
		})
	}
}

// A node that has missed the waiter's Enter must not hide the queue that the others have.
func TestOneWakeIsEnoughToRejoin(t *testing.T) {
	h := newTestHost(t, 0, 0, 0)
	h.Do(h.now, h.hold("a", 0, 1, 2), EventRelease)
	h.answer(h.wantBatch(0, "release"), wokeWaiter)
	h.answer(h.wantBatch(1, "release"))
	h.answer(h.wantBatch(2, "release"))
	h.begin("a")
	h.wantBatch(0, "enter")
}

func TestHandOversAreForgotten(t *testing.T) {
	const each = handedOverFor / 10
	h := newTestHost(t, 0)
	for i := range 1000 {
		h.handOver(strconv.Itoa(i))
		h.advance(each)
		if n := len(h.handedOver.newer) + len(h.handedOver.older); n > int(2*handedOverFor/each) {
			t.Fatalf("%d names are remembered after %d hand-overs", n, i+1)
		}
	}
}

// enqueue makes a caller wait for a lock that is held on a single node, with the given number of waiters ahead.
func (h *testHost) enqueue(name string, ahead int) *Attempt {
	first := !h.waiters.has(name)
	a := h.begin(name)
	if first {
		h.answer(h.wantBatch(0, "acquire"), func(r *protocol.Reply) { r.Answers[0].Code = protocol.Refused })
		h.answer(h.wantBatch(0, "release"))
	}
	h.answer(h.wantBatch(0, "enter"), func(r *protocol.Reply) { r.Answers[0].Code, r.Answers[0].Ahead = protocol.Held, ahead })
	return a
}

func TestEarlyRoundsShareTheWriteOfTheRelease(t *testing.T) {
	h := newTestHost(t, 0)
	holder := h.hold("a", 0)
	for _, a := range []*Attempt{h.enqueue("a", 0), h.enqueue("a", 1)} {
		h.Do(h.now, holder, EventRelease)
		h.answer(h.wantBatch(0, "release enter acquire"), func(r *protocol.Reply) {
			r.Answers[1].Code = protocol.Turn
			r.Answers[2].Queued = true
		})
		if !a.Held() || a.Token() <= holder.Token() {
			t.Fatalf("held %t, with token %d after %d", a.Held(), a.Token(), holder.Token())
		}
		holder = a
	}
}

// Both waiters entered behind those of other processes, so only a new answer can show who is next.
func TestTheSecondWaiterAsksWhetherItIsNext(t *testing.T) {
	for ahead, want := range map[int]string{1: "release enter acquire", 2: "release"} {
		h := newTestHost(t, 0)
		first, second := h.enqueue("a", 5), h.enqueue("a", 7)
		h.HandleWake(h.now, 0, protocol.Wake{Name: "a", Place: first.place})
		b := h.wantBatch(0, "enter acquire")
		if place := b.Call.Ops[0].Place; place != second.place {
			t.Errorf("%q enters again, want %q", place, second.place)
		}
		h.answer(b, func(r *protocol.Reply) { r.Answers[0].Code, r.Answers[0].Ahead = protocol.Waiting, ahead })
		h.Do(h.now, first, EventRelease)
		h.wantBatch(0, want)
	}
}

// Clients of other libraries poll, so the key must be free for a moment between two holders.
func TestNoEarlyRoundWithPlainKeys(t *testing.T) {
	h := newTestHost(t, 0)
	h.cfg.Keys.Plain = true
	first, second := h.enqueue("a", 5), h.enqueue("a", 1)
	h.HandleWake(h.now, 0, protocol.Wake{Name: "a", Place: first.place})
	h.answer(h.wantBatch(0, "acquire"))
	h.Do(h.now, first, EventRelease)
	if h.wantBatch(0, "release"); second.phase != phaseWaiting {
		t.Errorf("the second waiter is in phase %v", second.phase)
	}
}

func TestNoEarlyRoundUnlessTheReleaseFreesTheName(t *testing.T) {
	for name, change := range map[string]func(holder *Attempt){
		"a minimum hold": func(holder *Attempt) { holder.SetMinHold(origin.Add(time.Minute), false) },
		"a reader":       func(holder *Attempt) { holder.req.Mode = protocol.Shared },
	} {
		t.Run(name, func(t *testing.T) {
			h := newTestHost(t, 0)
			holder := h.hold("a", 0)
			h.enqueue("a", 0)
			change(holder)
			h.Do(h.now, holder, EventRelease)
			h.wantBatch(0, "release")
		})
	}
}
