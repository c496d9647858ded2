package redisnode

import (
	"bufio"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// warmUp makes a connection, and lets it become idle.
func (n *slowNetwork) warmUp() {
	n.Helper()
	n.wantPing(true, 0)
	time.Sleep(2 * silenceTick)
}

func TestAStalledConnectionIsUsedAgainIfThereIsNoOther(t *testing.T) {
	onSlowNetwork(t, func(n *slowNetwork) {
		n.warmUp()
		n.full.Store(true)
		for _, stall := range []time.Duration{3 * time.Second, maxStall} {
			over := time.After(stall + time.Millisecond)
			n.answerTakes.Store(int64(stall))
			n.wantPing(false, giveUpAfter)
			n.wantPing(false, 0)
			n.answerTakes.Store(0)
			<-over
			n.warmUp()
		}
	})
}

func TestAStallThatEndsDuringADialCostsNothing(t *testing.T) {
	for _, dialTakes := range []time.Duration{minDialLimit / 2, time.Hour} {
		onSlowNetwork(t, func(n *slowNetwork) {
			n.warmUp()
			first := n.conn.openPipe()
			n.dialTakes.Store(int64(dialTakes))
			n.answerTakes.Store(int64(giveUpAfter + minDialLimit/4))
			n.wantPing(false, giveUpAfter)
			n.answerTakes.Store(0)
			n.wantPing(true, min(dialTakes, minDialLimit))
			time.Sleep(giveUpAfter) // until the server has noticed that the others are closed
			if n.conn.openPipe() != first || n.open.Load() != 1 {
				n.Errorf("%d connections are open, want only the first", n.open.Load())
			}
		})
	}
}

func TestAStalledConnectionIsClosedOnceThereIsAnother(t *testing.T) {
	onSlowNetwork(t, func(n *slowNetwork) {
		n.warmUp()
		n.full.Store(true)
		n.dropped.Store(1)
		n.wantPing(false, giveUpAfter)
		n.wantPing(false, 0)
		n.full.Store(false)
		n.wantPing(true, 0)
		if open := n.open.Load(); open != 1 {
			n.Errorf("%d connections are open, want 1", open)
		}
	})
}

func TestAStalledConnectionIsNotKeptForEver(t *testing.T) {
	onSlowNetwork(t, func(n *slowNetwork) {
		n.warmUp()
		n.full.Store(true)
		n.dropped.Store(1)
		n.wantPing(false, giveUpAfter)
		time.Sleep(maxStall + time.Second)
		if n.open.Load() != 0 {
			n.Error("the connection is still open")
		}
	})
}

// Without a run_id, the next connection cannot tell whether the subscription is still at the right server.
func TestASubscriptionEndsWithAStalledConnection(t *testing.T) {
	onSlowNetwork(t, func(n *slowNetwork) {
		n.warmUp()
		go n.conn.Listen(n.Context(), "channel", func() {}, func(string) {})
		synctest.Wait()
		n.full.Store(true)
		n.dropped.Store(1)
		n.wantPing(false, giveUpAfter)
		during := n.open.Load()
		time.Sleep(maxStall + time.Second)
		if after := n.open.Load(); during != 2 || after != 0 {
			n.Errorf("%d connections are open during the stall and %d after it, want 2 and 0", during, after)
		}
	})
}

func TestAReplyThatIsStillArrivingIsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		go func() {
			_, _ = resp.Read(bufio.NewReader(theirs))
			io.WriteString(theirs, "$50\r\n")
			for range 50 {
				time.Sleep(overdueAfter / 2)
				io.WriteString(theirs, "x")
			}
			io.WriteString(theirs, "\r\n")
		}()
		p := newPipe(&connection{Conn: ours})
		p.overdue = func(int64) { t.Error("the reply counted as overdue") }
		defer p.end(errClosed)
		get := &commandBatch{commands: [][]string{{"GET", "large"}}, ended: make(chan error, 1)}
		p.start([]request{get})
		go p.read(ours)
		if err := <-get.ended; err != nil {
			t.Error(err)
		}
	})
}
