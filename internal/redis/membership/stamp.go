package membership

import (
	"context"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

const (
	// StampTimeout bounds the work on a stamp, which a client finishes before it closes.
	StampTimeout = time.Second
	// stragglerTimeout is how long ReadClocks waits for the other nodes once a quorum has answered.
	stragglerTimeout = 50 * time.Millisecond
)

// ReadClocks reads the clocks of the nodes and the client's own, for a stamp. Nodes that do
// not answer in time are left out.
func (ro *Roster) ReadClocks(ctx context.Context) client.Stamp {
	ctx, cancel := context.WithTimeout(ctx, StampTimeout*2/3) // the rest is for storing it
	defer cancel()
	replies := make(chan protocol.HelloReply, len(ro.Members))
	for _, m := range ro.Members {
		go func() {
			reply, _ := m.Node.Hello(ctx, ro.NewHello(protocol.IntentReadOnly))
			replies <- reply
		}()
	}
	answered := ro.collectClocks(ctx, replies)
	return StampOf(answered, ro.Clocks())
}

// collectClocks receives one reply for each member. It stops early when ctx ends, or
// stragglerTimeout after it has the clocks of a quorum.
func (ro *Roster) collectClocks(ctx context.Context, replies <-chan protocol.HelloReply) []protocol.HelloReply {
	var received []protocol.HelloReply
	var stragglers <-chan time.Time
	for range ro.Members {
		select {
		case reply := <-replies:
			received = append(received, reply)
		case <-stragglers:
			return received
		case <-ctx.Done():
			return received
		}
		if stragglers == nil && len(StampOf(received, monotime.Clocks{}).Clocks) >= ro.Conf.Q {
			stragglers = time.After(stragglerTimeout)
		}
	}
	return received
}

// StampOf returns a stamp of the clocks in replies, and of the client's own. It skips replicas, and the zero
// reply of a node that did not answer.
func StampOf(replies []protocol.HelloReply, own monotime.Clocks) client.Stamp {
	s := client.Stamp{Client: own, Clocks: make(map[string]int64)}
	for _, r := range replies {
		if r.RunID != "" && r.Incarnation != "" {
			s.Clocks[r.Voter()] = r.Time
		}
	}
	return s
}

// EstimateFromStamp guesses how much credit the stamp in r will give, from that node's clock and
// the client's alone. The guess is only for messages. Without it a cron job would announce a long
// wait, and have its lock a moment later.
func (ro *Roster) EstimateFromStamp(q *Quarantine, r protocol.HelloReply, awake monotime.Instant) {
	lasted, usable := client.ParseStamp(r.Stamp).Lasted(StampOf([]protocol.HelloReply{r}, ro.Clocks()), 1, ro.DriftRate)
	if usable {
		q.estimate = new(*q.Quarantine)
		q.estimate.RecordCredit(awake, lasted)
	}
}

// EstimatedLeft returns the time left of q, for messages. Until the stamp has been applied, it uses
// the guess of EstimateFromStamp.
func (q *Quarantine) EstimatedLeft(awake monotime.Instant) time.Duration {
	if q.estimate != nil && !q.StampDone {
		return min(q.estimate.Left(awake), q.Left(awake))
	}
	return q.Left(awake)
}

// PredictQuarantine is NewQuarantine with the credit that the next client will report from the
// node's stamp. It is for commands that only look at the nodes. clocks were read together with r.
func (ro *Roster) PredictQuarantine(r protocol.HelloReply, clocks client.Stamp, awake monotime.Instant) *Quarantine {
	q := ro.NewQuarantine(r, awake)
	if lasted, usable := client.ParseStamp(r.Stamp).Lasted(clocks, ro.Conf.Q, ro.DriftRate); usable && !ro.CounterOnly {
		q.RecordCredit(awake, lasted)
	}
	return q
}
