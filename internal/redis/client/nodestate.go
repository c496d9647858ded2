package client

// nodeState is what an attempt knows about one node. A new round resets it, except for the queue
// and for what releases need to know: see startRound.
type nodeState struct {
	// Outcome is the node's last answer, for the verdict and for error messages.
	Outcome

	// highestBefore is the larger of the node's counter and floor before it stored our key.
	highestBefore uint64
	// counted is the number that its counter has reached while it had our key.
	counted uint64
	// sentToken is the last token sent to the node. It is zero until the frame is written.
	sentToken uint64

	// validUntil is when the holder must stop relying on this node, or zero. It is earliestExpiry minus
	// the margin for drift.
	validUntil Instant
	// earliestExpiry is the earliest time at which the key can expire there.
	earliestExpiry Instant
	// latestExpiry is when our key and place are certain to have expired, even if no release arrives.
	latestExpiry Instant
	// newestSent is the send time of the newest extension or join that the node has answered. Answers to
	// older requests are out of date.
	newestSent Instant
	// unackedSince is when a request that may store the key was sent and not yet answered, or zero.
	unackedSince Instant
	// restart is the Event.Restart under which the node last granted or extended the lease.
	restart string

	nodeQueueState
	nodeReclaimState

	status nodeStatus
	key    keyState
	// held is true if the node has the lease, as far as is known.
	held bool
	// broken is true if the node will never extend the lease again.
	broken bool
	// kept is true if the node granted the lease, but has the minimum hold of an earlier holder.
	kept bool
	// traced says whether a grant still depends on the traces of earlier holders.
	traced traceState
	// woke is true if the node has woken the caller since its last round or Enter.
	woke bool
	// inquired is true if the node was asked, during the current seq, who holds the lock.
	inquired bool
}

// nodeStatus is a node's result in the current round, renewal or release.
type nodeStatus uint8

const (
	statusPending nodeStatus = iota // it has no outcome yet
	statusOK                        // it did what was asked
	statusFailed                    // it did not, or that is unknown
	statusMissing                   // it does not have the lease
)

// keyState says whether a node has a key with the current id.
type keyState uint8

const (
	keyAbsent   keyState = iota // nothing was sent, or the key was released
	keyRefused                  // the frame was refused, but is still undone to learn the holder and to delete its trace
	keyPossible                 // the node has the key, or may have it
)

// traceState says whether a node has checked the traces that it found with a grant. Until then the lock may belong to an
// earlier holder, and the node has no trace of ours.
type traceState uint8

const (
	tracesCleared  traceState = iota // it found none, or a Raise has cleared them
	tracesFound                      // it needs a Raise
	tracesChecking                   // it was sent a Raise
)

// frameWritten reports whether the frame of the current round was written to the node.
func (n *nodeState) frameWritten() bool { return n.sentToken != 0 }

// count returns the number of nodes that satisfy match.
func (a *Attempt) count(match func(*nodeState) bool) int {
	total := 0
	for i := range a.nodes {
		if match(&a.nodes[i]) {
			total++
		}
	}
	return total
}

func (a *Attempt) countStatus(s nodeStatus) int {
	return a.count(func(n *nodeState) bool { return n.status == s })
}
