package nodemodel

import (
	"testing"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

// sendAt applies op at the node's time atMS, for a client whose wall clock shows wallMS. Both count from nowMS.
func sendAt(n *Node, op protocol.Op, atMS, wallMS int64) protocol.Answer {
	c := call(op)
	c.Clocks = monotime.Clocks{Wall: nowMS + wallMS}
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
