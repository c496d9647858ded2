package redisnode

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// slowListener is a Conn that takes a second to refuse a subscription, or to begin it.
type slowListener struct {
	answeringConn
	refusal error
}

func (c *slowListener) Listen(ctx context.Context, _ string, ready func(), _ func(string)) error {
	time.Sleep(time.Second)
	if c.refusal != nil {
		return c.refusal
	}
	ready()
	return ctx.Err()
}

func TestASlowRefusalOfSubscribeStillFailsTheCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := &slowListener{refusal: errors.New("NOPERM this user has no permissions to run the command")}
		n := New(conn, "a")
		if err := n.Listen(t.Context(), keyspace, "client", func() {}, func(protocol.Wake) {}); err == nil {
			t.Fatal("the waiter has subscribed")
		}
		if err := n.beginCommandCheck(t.Context(), keyspace, false).result(t.Context(), nil); err == nil {
			t.Error("the trial has passed without the right")
		}
		conn.refusal = nil
		if err := n.beginCommandCheck(t.Context(), keyspace, false).result(t.Context(), nil); err != nil {
			t.Errorf("with the right: %v", err)
		}
	})
}
