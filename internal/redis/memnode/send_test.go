package memnode

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

var inspect = &protocol.Call{Keys: keys, Ops: []protocol.Op{{Kind: protocol.Inspect, Name: "x"}}}

// sent sends a call, and returns where its error arrives.
func sent(c *Client) chan error {
	ended := make(chan error, 2)
	c.Send(inspect, func(_ *protocol.Reply, err error) { ended <- err })
	return ended
}

func TestSendAnswersInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := started(t)
		var order []int
		last := make(chan error)
		for i := range 3 {
			n.DelayReplies(time.Duration(2-i) * time.Second)
			n.Send(inspect, func(*protocol.Reply, error) { order = append(order, i) })
		}
		n.Send(inspect, func(*protocol.Reply, error) {
			n.Send(inspect, func(_ *protocol.Reply, err error) { last <- err })
		})
		if err := <-last; err != nil || !slices.Equal(order, []int{0, 1, 2}) {
			t.Errorf("the calls ended in the order %v, and the last with %v, want [0 1 2] and no error", order, err)
		}
	})
}

func TestUnansweredSendsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, test := range []struct {
			end  func(*Node)
			want error
		}{
			{func(n *Node) { n.Close() }, ErrClosed},
			{func(n *Node) { n.Down(true) }, ErrReset},
			{func(n *Node) { n.Restart(true) }, ErrReset},
			{func(n *Node) { n.DropReplies(false) }, ErrReset},
		} {
			n, _ := started(t)
			n.DropReplies(true)
			ended := sent(n.Client())
			test.end(n)
			wantError(t, <-ended, test.want, true)
			n.Close()
			if synctest.Wait(); len(ended) > 0 {
				t.Error("done was called twice")
			}
		}
	})
}

func TestAClosedClientLeavesTheSendsOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := started(t)
		n.Freeze()
		c := n.Client()
		own, other := sent(c), sent(n.Client())
		c.Close()
		wantError(t, <-own, ErrClosed, true)
		wantError(t, <-sent(c), ErrClosed, false)
		n.Thaw()
		if err := <-other; err != nil {
			t.Error(err)
		}
	})
}
