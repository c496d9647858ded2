package membership

import (
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// Quarantine is what a client knows of a node that does not vote. Whoever shares one
// guards the embedded count, Stuck and Reckoned. Claim and Lift touch none of them.
type Quarantine struct {
	*client.Quarantine
	Guard   string // what the node shows: the quarantine by name
	Blank   bool   // it has no configuration, and so no leases
	Whole   bool   // its counters have forgotten nothing
	evicted bool   // it has evicted keys
	// Extends tells that the node still extends leases: it has some, and no other master may grant them.
	Extends bool
	// need is how long it has to last at least because the configuration changed.
	need   time.Duration
	Fenced bool // the change has not come to its end
	Stuck  bool // it cannot be lifted, which was said
	// Stamp is the one that the node had. Reckoned tells that nothing more is to be done about it.
	Stamp    string
	Reckoned bool
	// presumed is how the reckoning will probably turn out. It is only told to people.
	presumed *client.Quarantine
	// contested is why the node, which is blank, is not lifted into our configuration.
	contested atomic.Pointer[error]
	// clock is the node's time in its latest answer.
	clock atomic.Int64
	// lifting holds one while Lift runs, and guards unrestored: a restore has failed, which was said.
	lifting    chan struct{}
	unrestored bool
}

// NewQuarantine returns what a reply says of a quarantine. Its time is that of
// hostclock.Clock.Awake.
func (ro *Roster) NewQuarantine(r protocol.HelloReply, awake monotime.Instant) *Quarantine {
	shown, _ := protocol.ParseGuard(r.Guard)
	q := &Quarantine{
		Guard: r.Guard, Blank: shown.Conf == protocol.NoConf, Whole: r.Whole, lifting: make(chan struct{}, 1),
		need: time.Duration(r.Need) * time.Millisecond, Fenced: r.Was != "", evicted: r.Eviction != protocol.NotEvicted,
		Stamp: r.Stamp, Reckoned: ro.CounterOnly || r.Was != "",
	}
	q.Extends = !q.Blank && r.Placement == protocol.AtAddress
	q.clock.Store(r.Time)
	q.Quarantine = client.NewQuarantine(ro.QuarantineTime(q))
	q.Saw(awake, time.Duration(r.Credit)*time.Millisecond)
	return q
}

// QuarantineTime is how long q has to last. A node without configuration had ours,
// if others have it, and was part of the change that they are sitting out.
func (ro *Roster) QuarantineTime(q *Quarantine) time.Duration {
	need := q.need
	if q.Blank {
		need = max(need, time.Duration(ro.need.Load())*time.Millisecond)
	}
	return max(client.QuarantineTime(ro.MaxTTL, ro.DriftRate, !q.Blank || ro.seen.Load() != nil), need)
}

// WhyOut returns why a node in the quarantine q does not vote.
func (ro *Roster) WhyOut(q *Quarantine, awake monotime.Instant) error {
	e := &QuarantinedError{Why: WhyRestarted, Left: q.ToGo(awake)}
	switch contested := q.Contested(); {
	case q.Fenced:
		return ErrFenced
	case contested != nil:
		return contested
	case q.Stuck && e.Left == 0:
		e.Why, e.Stuck = whyStuck, true
	case q.need > 0:
		e.Why = whyConf
	case q.evicted:
		e.Why = whyEvicted
	case q.Whole: // what else begins one leaves counters that may have forgotten something
		return OutForClock(&backend.ClockError{Reason: backend.ClockMoved}, e.Left)
	case q.Blank && ro.seen.Load() != nil:
		e.Why = WhyLost
	case q.Blank:
		e.Why, e.guessed = WhyBlank, true
		e.namespace = ro.Keys.Namespace
	}
	return e
}

// Because says for the log what is waited for.
func (q *Quarantine) Because() string {
	switch {
	case q.Fenced:
		return "because its configuration is being changed"
	case q.need > 0:
		return "because leases of another configuration may still be held"
	case q.Whole:
		return "because leases may have ended early on it"
	}
	return "because it may have forgotten leases"
}

// Contested returns why the last Lift did not give a blank node our configuration, or nil.
func (q *Quarantine) Contested() error {
	if err := q.contested.Load(); err != nil {
		return *err
	}
	return nil
}
