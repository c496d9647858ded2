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
	// confNeed is how long it has to last at least because the configuration changed.
	confNeed time.Duration
	Fenced   bool // the change has not come to its end
	Stuck    bool // it cannot be lifted, which was said
	// Stamp is the one that the node had. Reckoned tells that nothing more is to be done about it.
	Stamp     string
	StampDone bool
	// estimate is how the reckoning will probably turn out. It is only told to people.
	estimate *client.Quarantine
	// adoptErr is why the node, which is blank, is not lifted into our configuration.
	adoptErr atomic.Pointer[error]
	// nodeTime is the node's time in its latest answer.
	nodeTime atomic.Int64
	// lifting holds one while Lift runs, and guards unrestored: a restore has failed, which was said.
	lifting       chan struct{}
	restoreWarned bool
}

// NewQuarantine returns what a reply says of a quarantine. Its time is that of
// hostclock.Clock.Awake.
func (ro *Roster) NewQuarantine(r protocol.HelloReply, awake monotime.Instant) *Quarantine {
	shown, _ := protocol.ParseGuard(r.Guard)
	q := &Quarantine{
		Guard: r.Guard, Blank: shown.Conf == protocol.NoConf, Whole: r.Whole, lifting: make(chan struct{}, 1),
		confNeed: time.Duration(r.Need) * time.Millisecond, Fenced: r.Was != "", evicted: r.Eviction != protocol.NotEvicted,
		Stamp: r.Stamp, StampDone: ro.CounterOnly || r.Was != "",
	}
	q.Extends = !q.Blank && r.Placement == protocol.AtAddress
	q.nodeTime.Store(r.Time)
	q.Quarantine = client.NewQuarantine(ro.QuarantineTime(q))
	q.Saw(awake, time.Duration(r.Credit)*time.Millisecond)
	return q
}

// QuarantineTime is how long q has to last. A node without configuration had ours,
// if others have it, and was part of the change that they are sitting out.
func (ro *Roster) QuarantineTime(q *Quarantine) time.Duration {
	need := q.confNeed
	if q.Blank {
		need = max(need, time.Duration(ro.longestNeed.Load())*time.Millisecond)
	}
	return max(client.QuarantineTime(ro.MaxTTL, ro.DriftRate, !q.Blank || ro.ownConf.Load() != nil), need)
}

// WhyQuarantined returns why a node in the quarantine q does not vote.
func (ro *Roster) WhyQuarantined(q *Quarantine, awake monotime.Instant) error {
	e := &QuarantinedError{Why: WhyRestarted, Left: q.EstimatedLeft(awake)}
	switch contested := q.AdoptErr(); {
	case q.Fenced:
		return ErrFenced
	case contested != nil:
		return contested
	case q.Stuck && e.Left == 0:
		e.Why, e.Stuck = whyStuck, true
	case q.confNeed > 0:
		e.Why = whyConf
	case q.evicted:
		e.Why = whyEvicted
	case q.Whole: // what else begins one leaves counters that may have forgotten something
		return ClockQuarantine(&backend.ClockError{Reason: backend.ClockMoved}, e.Left)
	case q.Blank && ro.ownConf.Load() != nil:
		e.Why = WhyLost
	case q.Blank:
		e.Why, e.upperBound = WhyBlank, true
		e.namespace = ro.Keys.Namespace
	}
	return e
}

// LogReason says for the log what is waited for.
func (q *Quarantine) LogReason() string {
	switch {
	case q.Fenced:
		return "because its configuration is being changed"
	case q.confNeed > 0:
		return "because leases of another configuration may still be held"
	case q.Whole:
		return "because leases may have ended early on it"
	}
	return "because it may have forgotten leases"
}

// AdoptErr returns why the last Lift did not give a blank node our configuration, or nil.
func (q *Quarantine) AdoptErr() error {
	if err := q.adoptErr.Load(); err != nil {
		return *err
	}
	return nil
}
