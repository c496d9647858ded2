package quorum

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/protocol"
	"example.com/redlock/memnode"
)

// lateNews is watched, and its pushes come later than its answers.
type lateNews struct{ watched }

func (n lateNews) Listen(ctx context.Context, keys protocol.Keyspace, client string, ready func(), got func(protocol.Push)) error {
	return latePushes{n.Client}.Listen(ctx, keys, client, ready, got)
}

// TestAReaderThatGoesOnLeavesNoVote: a reader goes on as a fresh attempt, and before a node
// hears of that, it hands the name to the former one. No answer tells that this has it, too.
func TestAReaderThatGoesOnLeavesNoVote(t *testing.T) {
	t.Run("push overtaken", func(t *testing.T) { readerGoesOn(t, false, 100*time.Millisecond) })
	t.Run("push lost", func(t *testing.T) { readerGoesOn(t, true, lineTimes.Beat+100*time.Millisecond) })
}

func readerGoesOn(t *testing.T, lost bool, bound time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		other := s.open(nil)
		held := s.takeAll(other).(*attempt)
		var once sync.Once
		handed := make(chan struct{})
		b := s.open(func(i int, c *memnode.Client) Node {
			if i != 0 {
				return c
			}
			return lateNews{watched{c, func(op protocol.Op) error {
				if op.Kind == protocol.Wait && strings.HasSuffix(op.ID, "00000001") {
					once.Do(func() { // the holder's release reaches this node first
						s.ms[0].DropPushes(lost)
						p := other.peers[0]
						_, err := p.node.Call(t.Context(), p.request(p.guard, []*task{{op: held.releaseOf(held.id)}}))
						if err != nil {
							t.Error(err)
						}
						s.ms[0].DropPushes(false)
						close(handed)
					})
				}
				return nil
			}}}
		})
		ctx, cancel := context.WithCancel(t.Context())
		waited := make(chan struct{})
		go func() {
			defer close(waited)
			_, _ = b.Acquire(ctx, shared("x"))
		}()
		time.Sleep(betweenBeats)
		s.ms[2].Delete("redlock:{x}") // a vote alone, which the reader gives back: it goes on as another attempt
		<-handed
		time.Sleep(50 * time.Millisecond) // the push has come
		cancel()
		<-waited
		s.ms[2].Down(true)
		_ = held.Release(t.Context())
		released := time.Now()
		l := s.take(s.open(nil), ofTenSeconds)
		if took := time.Since(released); took > bound {
			t.Errorf("nobody has the name or waits for it, and it is taken after %v", took)
		}
		_ = l.Release(t.Context())
	})
}
