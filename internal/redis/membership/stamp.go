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
	// stragglerTimeout is how long the other nodes are waited for once a quorum of clocks has been read.
	stragglerTimeout = 50 * time.Millisecond
)

// ReadClocks returns what the clocks of the nodes that answer show now. wall is the client's.
func (ro *Roster) ReadClocks(ctx context.Context, wall func() time.Time) client.Stamp {
	ctx, cancel := context.WithTimeout(ctx, StampTimeout*2/3) // the rest is for storing it
	defer cancel()
	replies := make(chan protocol.HelloReply, len(ro.Members))
	for _, m := range ro.Members {
		go func() {
			reply, _ := m.Node.Hello(ctx, ro.NewHello(protocol.Look))
			replies <- reply
		}()
	}
	var heard []protocol.HelloReply
	var stragglers <-chan time.Time
	for open := len(ro.Members); open > 0; open-- {
		select {
		case reply := <-replies:
			heard = append(heard, reply)
		case <-stragglers:
			open = 0
		case <-ctx.Done():
			open = 0
		}
		if stragglers == nil && len(StampOf(heard, time.Time{}).Clocks) >= ro.Conf.Q {
			stragglers = time.After(stragglerTimeout)
		}
	}
	return StampOf(heard, wall())
}

// StampOf returns the clocks in replies. The zero reply is that of a node that did not answer.
func StampOf(replies []protocol.HelloReply, wall time.Time) client.Stamp {
	s := client.Stamp{Wall: wall.UnixMicro(), Clocks: make(map[string]int64)}
	for _, r := range replies {
		if r.RunID != "" && r.Life != "" {
			s.Clocks[r.Voter()] = r.Time
		}
	}
	return s
}

// EstimateFromStamp guesses, from the reply of the node alone and the client's wall clock, what its stamp will
// prove. Otherwise a cron job would announce a long wait, and have its lock a moment later.
func (ro *Roster) EstimateFromStamp(q *Quarantine, r protocol.HelloReply, wall time.Time, awake monotime.Instant) {
	lasted, usable := client.ParseStamp(r.Stamp).Lasted(StampOf([]protocol.HelloReply{r}, wall), 1, ro.DriftRate)
	if usable {
		q.estimate = new(*q.Quarantine)
		q.estimate.Saw(awake, lasted)
	}
}

// EstimatedLeft is for how much longer people are told that the node does not vote.
func (q *Quarantine) EstimatedLeft(awake monotime.Instant) time.Duration {
	if q.estimate != nil && !q.StampDone {
		return min(q.estimate.Left(awake), q.Left(awake))
	}
	return q.Left(awake)
}

// PredictQuarantine returns what a reply says of a quarantine, with the time that the next client will claim
// from its stamp. clocks were read together with the reply.
func (ro *Roster) PredictQuarantine(r protocol.HelloReply, clocks client.Stamp, awake monotime.Instant) *Quarantine {
	q := ro.NewQuarantine(r, awake)
	if lasted, usable := client.ParseStamp(r.Stamp).Lasted(clocks, ro.Conf.Q, ro.DriftRate); usable && !ro.CounterOnly {
		q.Saw(awake, lasted)
	}
	return q
}
