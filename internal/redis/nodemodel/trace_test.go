package nodemodel

import (
	"testing"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

// sendAt applies op at the node's time atMS, for a client whose wall clock shows wallMS. Both count from nowMS.
func sendAt(n *Node, op protocol.Op, atMS, wallMS int64) protocol.Answer {
	return sendWith(n, op, atMS, monotime.Clocks{Wall: nowMS + wallMS})
}

func sendWith(n *Node, op protocol.Op, atMS int64, clocks monotime.Clocks) protocol.Answer {
	c := call(op)
	c.Clocks = clocks
	return n.Apply(c, now+atMS*1000).Answers[0]
}

const jumpMS = 60_000

func wantDisputed(t *testing.T, n *Node, wallMS, left int64) {
	t.Helper()
	if a := sendAt(n, protocol.Op{Kind: protocol.Inspect}, jumpMS, wallMS); a.Code != protocol.Disputed || a.Remaining != left {
		t.Errorf("got %+v, want it disputed for %d ms", a, left)
	}
}

func TestALateExtensionKeepsANewerTrace(t *testing.T) {
	for _, acquire := range []protocol.Op{exclusive(idA), shared(idA)} {
		n := introduced(t)
		acquire.TTL = 300
		sendAt(n, acquire, 0, 0)
		extend := protocol.Op{Kind: protocol.Extend, ID: idA, TTL: 300}
		sendAt(n, extend, 200, 200)
		sendAt(n, extend, 210, 100)
		wantDisputed(t, n, 250, 250)
	}
}

func TestTheTraceOfAShortenedLeaseIsDisputed(t *testing.T) {
	for _, acquire := range []protocol.Op{exclusive(idA), shared(idA)} {
		n := introduced(t)
		acquire.TTL, acquire.Expires = 300, nowMS+2*jumpMS // the node's clock has gone back
		sendAt(n, acquire, 0, 0)
		sendAt(n, protocol.Op{Kind: protocol.Release, ID: idB}, 0, 0)
		wantDisputed(t, n, 100, 200)
	}
}

func TestAHoldThatWasPutBackIsIndexed(t *testing.T) {
	n := introduced(t)
	sendAt(n, protocol.Op{Kind: protocol.Copy, Token: 7, TTL: 1000}, 0, 0)
	reader := shared(idA)
	reader.Expires += jumpMS
	if a := sendAt(n, reader, jumpMS, 400); !a.Kept {
		t.Errorf("got %+v, want the name kept", a)
	}
	records := n.Scan(protocol.Scan{Keys: keys, Kept: true, Count: 10}, now+jumpMS*1000).Records
	if len(records) != 1 || records[0].Token != 7 || records[0].Left != 600 {
		t.Errorf("the index has %+v, want the hold with 600 ms left", records)
	}
}

func TestATraceWhoseClocksAreAheadTakesALongerTTL(t *testing.T) {
	for _, acquire := range []protocol.Op{exclusive(idA), shared(idA)} {
		n := introduced(t)
		acquire.TTL = 100
		sendAt(n, acquire, 0, 3_600_000)
		sendAt(n, protocol.Op{Kind: protocol.Extend, ID: idA, TTL: 300}, 10, 10)
		wantDisputed(t, n, 20, 300)
	}
}

// The holder runs on the node's machine, which steps twice. A client on another machine comes in between.
func TestAHoldThatWasPutBackKeepsTheHoldersUptime(t *testing.T) {
	n := introduced(t)
	sendWith(n, protocol.Op{Kind: protocol.Copy, Token: 7, TTL: 1000}, 0, monotime.Clocks{Wall: nowMS, Boot: "a", Uptime: 5000})
	reader := shared(idA)
	reader.Expires += jumpMS
	sendWith(n, reader, jumpMS, monotime.Clocks{Wall: nowMS + 400, Boot: "b", Uptime: 1})
	a := sendWith(n, protocol.Op{Kind: protocol.Inspect}, 2*jumpMS, monotime.Clocks{Wall: nowMS + 2*jumpMS, Boot: "a", Uptime: 5700})
	if a.Code != protocol.Disputed || a.Remaining != 300 {
		t.Errorf("got %+v, want it disputed for 300 ms", a)
	}
}

// Every clone of a machine's snapshot has the same boot id, and begins at the same uptime.
func TestClonesDisputeAtMostOnce(t *testing.T) {
	clone := func(atMS int64) monotime.Clocks {
		return monotime.Clocks{Wall: nowMS + atMS - 40, Boot: "a", Uptime: 5000}
	} // a little slow
	for _, first := range []protocol.Op{{Kind: protocol.Break, ID: idB}, {Kind: protocol.Tidy, Limit: 1}} {
		for _, left := range []protocol.Op{exclusive(idA), shared(idA), {Kind: protocol.Copy, Token: 7}} {
			n := introduced(t)
			left.TTL, left.Expires = 1000, nowMS+1000
			sendWith(n, left, 0, monotime.Clocks{Wall: nowMS, Boot: "a", Uptime: 5000})
			if left.Kind == protocol.Copy && first.Kind == protocol.Break {
				first = shared(idB)
				first.Expires = nowMS + 1002
			}
			sendWith(n, first, 1001, clone(1001))
			reader := shared(idB)
			reader.Expires = nowMS + 1201
			sendWith(n, reader, 1200, clone(1200)) // which puts back what was only tidied
			sendWith(n, protocol.Op{Kind: protocol.Release, ID: idB}, 1200, clone(1200))
			if a := sendWith(n, protocol.Op{Kind: protocol.Inspect}, 1500, clone(1500)); a.Code != protocol.Disputed {
				t.Errorf("%v after %v: got %+v, want a dispute, because the clocks may have jumped together", first.Kind, left.Kind, a)
			}
			if a := sendWith(n, protocol.Op{Kind: protocol.Inspect}, 2010, clone(2010)); a.Code != protocol.Absent {
				t.Errorf("%v after %v: a later clone got %+v, want the name free", first.Kind, left.Kind, a)
			}
		}
	}
}

// The holder, the tidier and the taker share a machine, which steps once with the node and then once more by itself.
func TestATraceThatWasTidiedLastsByTheNodesClock(t *testing.T) {
	n := introduced(t)
	acquire := exclusive(idA)
	acquire.TTL, acquire.Expires = 1000, nowMS+1000
	sendWith(n, acquire, 0, monotime.Clocks{Wall: nowMS, Boot: "a", Uptime: 5000})
	sendWith(n, protocol.Op{Kind: protocol.Tidy, Limit: 1}, jumpMS, monotime.Clocks{Wall: nowMS + jumpMS, Boot: "a", Uptime: 5100})
	a := sendWith(n, protocol.Op{Kind: protocol.Inspect}, jumpMS+100, monotime.Clocks{Wall: nowMS + 2*jumpMS, Boot: "a", Uptime: 5200})
	if a.Code != protocol.Disputed || a.Remaining != 800 {
		t.Errorf("got %+v, want it disputed for 800 ms", a)
	}
}
