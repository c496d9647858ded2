package nodemodel

import (
	"fmt"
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

// Machines without a boot id cannot be told apart, and the wall clock of this one has jumped with the node's.
func TestAWallClockDeletesNoTraceOfAnotherHold(t *testing.T) {
	n := introduced(t)
	sendAt(n, protocol.Op{Kind: protocol.Copy, Token: 7, TTL: 1000}, 0, 0)
	sendAt(n, protocol.Op{Kind: protocol.Copy, Name: "other", Token: 8, TTL: 1000}, jumpMS, jumpMS)
	wantDisputed(t, n, 400, 600)
}

// A job that keeps a new name every time must not fill the server with the traces of a whole day.
func TestAMachineDeletesTheTracesOfItsEndedHolds(t *testing.T) {
	n := introduced(t)
	const holds = 100
	for i := range int64(holds) {
		hold := protocol.Op{Kind: protocol.Copy, Name: fmt.Sprint(i), Token: 7, TTL: 1000}
		sendWith(n, hold, i*1000, monotime.Clocks{Wall: nowMS + i*1000, Boot: "a", Uptime: 1 + i*1000})
	}
	for i := range holds - 2 {
		if traces := n.members(keys.Traces(fmt.Sprint(i)), now+holds*1_000_000); len(traces) > 0 {
			t.Errorf("hold %d has left %v, want no trace", i, traces)
		}
	}
}
