package quorum

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
	"example.com/redlock/memnode"
)

// disk is a durable node, until somebody has it sync no more.
type disk struct {
	*memnode.Node
	off atomic.Bool
}

func (d *disk) Examine(context.Context, protocol.Exam) (protocol.ExamReply, error) {
	fsync := "always"
	if d.off.Load() {
		fsync = "everysec"
	}
	return protocol.ExamReply{
		Info: map[string]string{"aof_enabled": "1"}, Config: map[string]string{"appendfsync": fsync},
	}, nil
}

// CONFIG SET appendfsync everysec, and a restart that takes it back: the file may lack what
// was written last.
func TestADurableNodeThatSyncsNoMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{Node: memnode.New("a")}
		d.Durable(true)
		b, err := New([]Node{d}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if s := b.Init(t.Context(), backend.InitOptions{Durable: true})[0]; !s.Durable {
			t.Fatalf("%+v", s)
		}
		_ = mustTake(t, b, "x", "").Release(t.Context())
		d.off.Store(true)
		time.Sleep(fitnessEvery)
		_ = mustTake(t, b, "x", "").Release(t.Context())
		d.off.Store(false)
		d.Restart(true)
		if l, err := b.Acquire(t.Context(), backend.Request{Name: "y", TTL: time.Second, Wait: time.Second}); err == nil {
			t.Errorf("it votes at once: %v", l)
		}
		_ = b.Close(t.Context())
	})
}
