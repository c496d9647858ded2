package redisnode

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"example.com/redlock/internal/redis/protocol"
)

// stepConn shows each command to the test, and waits for the reply from it.
type stepConn struct {
	fakeConn
	commands chan []string
	replies  chan any
}

func (c *stepConn) Do(ctx context.Context, args ...string) (any, error) {
	c.commands <- args
	select {
	case reply := <-c.replies:
		err, _ := reply.(error)
		return reply, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func relayed(t *testing.T, test func(*testing.T, *stepConn, *Node)) {
	synctest.Test(t, func(t *testing.T) {
		c := &stepConn{commands: make(chan []string, 10), replies: make(chan any)}
		n := New(c, "n")
		defer n.Close()
		test(t, c, n)
	})
}

func TestCallsOverAUsersConnShareACommand(t *testing.T) {
	relayed(t, func(t *testing.T, c *stepConn, n *Node) {
		var heard []string
		for _, call := range []protocol.Call{*oneRelease, *oneFrame, *oneRelease, {Keys: keyspace, Guard: "another", Ops: oneRelease.Ops}} {
			call.MaxTTL = 1
			n.Send(&call, func(r *protocol.Reply, _ error) { heard = append(heard, string(r.Answers[0].Code)+r.Incarnation) })
			synctest.Wait()
		}
		for _, step := range []struct {
			word  string
			reply any
		}{{"d", okReply}, {"adt", []any{"G 0 0 0", "Y", "5", "g"}}, {"INFO", masterInfo}, {"another", okReply}} {
			if args := <-c.commands; !slices.Contains(args, step.word) || len(c.commands) > 0 {
				t.Errorf("sent %q and %d more, want %s", args, len(c.commands), step.word)
			}
			c.replies <- step.reply
			synctest.Wait()
		}
		if want := []string{"A", "Glife", "Y", "A"}; !slices.Equal(heard, want) {
			t.Errorf("heard %q, want %q", heard, want)
		}
	})
}

func TestAGrantWithoutAReplicationIDFailsAsSent(t *testing.T) {
	relayed(t, func(t *testing.T, c *stepConn, n *Node) {
		ended := make(chan error, 1)
		n.Send(oneFrame, func(_ *protocol.Reply, err error) { ended <- err })
		c.replies <- []any{"G 0 0 0", "5", "g"}
		c.replies <- ErrNotSent
		wantCallError(t, <-ended, true, false)
	})
}

func TestASilentUsersConn(t *testing.T) {
	relayed(t, func(t *testing.T, c *stepConn, n *Node) {
		first, second, third := make(chan error, 1), make(chan error, 1), make(chan error, 1)
		n.Send(oneFrame, func(_ *protocol.Reply, err error) { first <- err })
		<-c.commands
		ctx, cancel := context.WithTimeout(t.Context(), relayTimeout/2)
		defer cancel()
		_, err := n.Call(ctx, oneFrame)
		wantCallError(t, err, false, false)
		n.Send(oneRelease, func(_ *protocol.Reply, err error) { second <- err })
		wantCallError(t, <-first, true, false)
		if args := <-c.commands; !slices.Contains(args, "d") {
			t.Errorf("sent %q", args)
		}
		n.Send(oneRelease, func(_ *protocol.Reply, err error) { third <- err })
		n.Close()
		if len(second)+len(third) != 2 {
			t.Error("a call outlasts Close")
		}
		wantCallError(t, <-second, true, false)
		wantCallError(t, <-third, false, false)
	})
}
