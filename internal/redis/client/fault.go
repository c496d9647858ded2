package client

import "time"

// FaultKind says why a node gave no answer that counts.
type FaultKind uint8

// The faults.
const (
	// FaultTimeout means that the node did not answer in time.
	FaultTimeout FaultKind = 1 + iota
	// FaultStalled means that the node was not asked, because earlier replies or a hello are overdue.
	FaultStalled
	// FaultDown means that the connection failed, or that the node answered with an error.
	FaultDown
	// FaultUnwanted means that the attempt no longer needed the message, so it was not written.
	FaultUnwanted
	// FaultNotSubscribed means that the process would not receive the node's wakes.
	FaultNotSubscribed
	// FaultChanged means that the node's guard or incarnation has changed since its hello.
	FaultChanged
	// FaultStale means that the node read the request after the lease would have ended.
	FaultStale
	// FaultExpired means that the node granted, but too little time was left when the round was decided.
	FaultExpired
	// FaultRolledBack means that the node's counter is lower than an earlier reply showed.
	FaultRolledBack
	// FaultClockMoved means that the node's clock has jumped, or may have. It votes again after Left.
	FaultClockMoved
	// FaultQuarantined means that the node is in quarantine. It votes again after Left.
	FaultQuarantined
	// FaultStuck means that the node is in a quarantine that time alone does not end.
	FaultStuck
	// FaultUnfit means that the server's setup does not allow it to vote.
	FaultUnfit
	// FaultDenied means that the node refused the request because the user lacks a permission.
	FaultDenied
	// FaultMismatch means that the node has another configuration.
	FaultMismatch
	// FaultClosed means that the client has been closed.
	FaultClosed
	// FaultPaused means that holders go first after a reconnect or failover. The node votes again after Left.
	FaultPaused
)

// Fault says why a node gave no usable answer. It is immutable.
type Fault struct {
	Kind FaultKind
	Left time.Duration
	// AfterOutage (FaultPaused) is true if the pause follows an outage that the process has just seen.
	AfterOutage bool
	// Err has details for error messages. It may be nil.
	Err error
}

// TemporarilyExcluded reports whether the node is reachable, but may not vote for some time. f may be nil.
func (f *Fault) TemporarilyExcluded() bool {
	return f.is(FaultClockMoved) || f.is(FaultQuarantined) || f.is(FaultStuck) || f.is(FaultPaused)
}

// ShowsOutage reports whether the node has failed, as opposed to being slow or excluded. f may be nil.
func (f *Fault) ShowsOutage() bool { return f.is(FaultDown) }

// is reports whether f is a fault of this kind. f may be nil.
func (f *Fault) is(k FaultKind) bool { return f != nil && f.Kind == k }
