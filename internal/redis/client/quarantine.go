package client

import "time"

// MinUnknownMaxTTL is the smallest MaxTTL that is assumed for a node that has lost its configuration.
const MinUnknownMaxTTL = 30 * time.Second

// QuarantineTime is how long a node that may have forgotten leases must not vote. It is the
// "delayed restart" of the Redis documentation ("Distributed Locks with Redis"). It covers the
// longest lease, on a clock that is slow by the drift rate. It adds half a lease, the longest that a
// round can take, for the rounds that still count a vote from before the restart.
//
// known is true if maxTTL is known to be the limit under which the lost leases were granted. If the
// configuration was lost as well, maxTTL is only an assumption.
func QuarantineTime(maxTTL time.Duration, rate float64, known bool) time.Duration {
	if !known {
		maxTTL = max(maxTTL, MinUnknownMaxTTL)
	}
	return maxTTL + time.Duration(float64(maxTTL)*rate) + maxTTL/2
}

// DefaultClusterTimeout is assumed for a server that does not report its cluster-node-timeout.
const DefaultClusterTimeout = 15 * time.Second

// SlotQuarantineTime is QuarantineTime for a slot of a Redis Cluster. It also outlasts the last lease
// of an old master that is cut off. That master counts clusterTimeout from its next ping, which may
// be half a timeout away. Another second covers the ticks of its timer. If that master restarts
// while it is cut off, it also stops serving before its own quarantine ends.
func SlotQuarantineTime(maxTTL time.Duration, rate float64, known bool, clusterTimeout time.Duration) time.Duration {
	if !known {
		maxTTL = max(maxTTL, MinUnknownMaxTTL)
	}
	lastLeaseEnds := clusterTimeout + clusterTimeout/2 + time.Second + maxTTL
	return max(QuarantineTime(maxTTL, rate, true), lastLeaseEnds+time.Duration(float64(lastLeaseEnds)*rate))
}

// Quarantine tracks one client's lower bound on how long a node has been in quarantine.
//
// That time is called credit. Clients report it to the node, and read it back from there. A client that
// read the credit c, and has since watched the node for a time d, knows that c + d has passed, whatever
// others report. The node keeps the largest report. The credit therefore never exceeds the true time, no
// wall clock is trusted, and short-lived clients all contribute.
type Quarantine struct {
	need   time.Duration
	credit time.Duration
	since  Instant // when credit was recorded
	tries  int     // how many calls of Lift lacked the report of a node that should vote
}

// NewQuarantine returns a quarantine that has to last for need.
func NewQuarantine(need time.Duration) *Quarantine { return &Quarantine{need: need} }

// Require sets how long the quarantine has to last.
func (q *Quarantine) Require(need time.Duration) { q.need = need }

// RecordCredit records that the quarantine had lasted for credit at now, unless more is already known.
// now must come from a clock that stops while the machine is suspended, because the client must not
// report time that it has not observed.
func (q *Quarantine) RecordCredit(now Instant, credit time.Duration) {
	if q.since == 0 || credit > q.Credit(now) {
		q.credit = credit
		q.since = now
	}
}

// Credit is the time that the client may report.
func (q *Quarantine) Credit(now Instant) time.Duration { return q.credit + now.Sub(q.since) }

// Left is how much longer the quarantine has to last.
func (q *Quarantine) Left(now Instant) time.Duration { return max(q.need-q.Credit(now), 0) }

// Need is the total time that the quarantine has to last.
func (q *Quarantine) Need() time.Duration { return q.need }
