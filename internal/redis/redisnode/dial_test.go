package redisnode

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowNetwork leads a node to a server that answers PONG, in virtual time.
type slowNetwork struct {
	*testing.T
	conn *reconn
	// dialTakes and answerTakes are durations.
	dialTakes, answerTakes atomic.Int64
	// Connections are counted from 1. Those up to dropped get no more answers.
	dials, dropped atomic.Int64
	// full makes dials fail.
	full atomic.Bool
	// open counts the connections that the server has.
	open atomic.Int64
}

func onSlowNetwork(t *testing.T, test func(*slowNetwork)) {
	synctest.Test(t, func(t *testing.T) {
		n := &slowNetwork{T: t}
		node, err := openOne("redis://server", &Options{BestEffort: true, Dial: n.dial})
		if err != nil {
			t.Fatal(err)
		}
		defer node.Close()
		n.conn = node.conn
		test(n)
	})
}

func (n *slowNetwork) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	number := n.dials.Add(1)
	if n.full.Load() {
		return nil, errors.New("too many clients")
	}
	select {
	case <-time.After(time.Duration(n.dialTakes.Load())):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	ours, theirs := net.Pipe()
	reply := func([]any) string {
		select {
		case <-time.After(time.Duration(n.answerTakes.Load())):
		case <-n.Context().Done():
		}
		if number <= n.dropped.Load() {
			return ""
		}
		return "+PONG\r\n"
	}
	n.open.Add(1)
	go func() {
		defer n.open.Add(-1)
		answer(theirs, reply)
	}()
	return ours, nil
}

func (n *slowNetwork) wantPing(works bool, after time.Duration) {
	n.Helper()
	began := time.Now()
	_, err := n.conn.Do(n.Context(), "PING")
	if took := time.Since(began); (err == nil) != works || took != after {
		n.Fatalf("got %v after %v, want success %v after %v", err, took, works, after)
	}
	synctest.Wait()
}

func TestTheLimitOfADialFollowsTheLastOne(t *testing.T) {
	onSlowNetwork(t, func(n *slowNetwork) {
		redial := func(takes time.Duration) {
			n.dialTakes.Store(int64(takes))
			n.conn.hangUp()
		}
		redial(3 * time.Second)
		n.wantPing(true, 3*time.Second)
		redial(0)
		n.wantPing(true, 0)

		redial(1500 * time.Millisecond)
		n.wantPing(false, minDialLimit)
		n.wantPing(true, 1500*time.Millisecond)
		redial(0)
		n.wantPing(true, 0)

		redial(time.Hour) // an outage does not raise it
		for range 30 {
			n.wantPing(false, minDialLimit)
		}
	})
}

func TestADroppedConnectionIsReplacedButNotAgainAtOnce(t *testing.T) {
	onSlowNetwork(t, func(n *slowNetwork) {
		for _, after := range []time.Duration{250 * time.Millisecond, giveUpAfter, 250 * time.Millisecond} {
			n.wantPing(true, 0)
			time.Sleep(2 * silenceTick)
			n.dropped.Store(n.dials.Load())
			n.wantPing(false, after)
		}
	})
}

func TestASlowServerKeepsItsConnectionAndGetsFewOthers(t *testing.T) {
	onSlowNetwork(t, func(n *slowNetwork) {
		n.wantPing(true, 0)
		n.answerTakes.Store(int64(600 * time.Millisecond))
		for range 100 {
			n.wantPing(true, 600*time.Millisecond)
		}
		if n.dials.Load() > 3 {
			n.Errorf("%d dials", n.dials.Load())
		}
	})
}
