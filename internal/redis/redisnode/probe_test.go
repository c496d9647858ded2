package redisnode

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// slowServer takes a second for each command.
type slowServer struct{ answeringServer }

func (s *slowServer) do(command []string) (any, error) {
	time.Sleep(time.Second)
	return s.answeringServer.do(command)
}

func TestASlowRefusalOfSubscribeStillFailsTheCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowServer{answeringServer{replies: map[string]any{"SUBSCRIBE": errors.New("NOPERM this user has no permissions to run the command")}}}
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the server may still be working when the node is closed
		n := nodeOn(t, s)
		if err := n.Listen(t.Context(), keyspace, "client", func() {}, func(protocol.Wake) {}); err == nil {
			t.Fatal("the waiter has subscribed")
		}
		if err := n.beginCommandCheck(t.Context(), keyspace, false).result(t.Context(), nil); err == nil {
			t.Error("the trial has passed without the right")
		}
		s.mu.Lock()
		clear(s.replies)
		s.mu.Unlock()
		if err := n.beginCommandCheck(t.Context(), keyspace, false).result(t.Context(), nil); err != nil {
			t.Errorf("with the right: %v", err)
		}
	})
}
