package backend

import "example.com/redlock/internal/shared/lockerr"

// UnfitReason identifies why a node cannot safely vote.
type UnfitReason string

// These are the reasons for an [UnfitError].
const (
	// UnfitVersion means that the server lacks a command or an option that locks need.
	UnfitVersion UnfitReason = "version"
	// UnfitMode means that the server does not match its URL. For example, a redis:// URL leads to
	// a cluster member or a sentinel, or the server lacks the URL's database.
	UnfitMode UnfitReason = "mode"
	// UnfitReplica means that the server is a replica.
	UnfitReplica UnfitReason = "replica"
	// UnfitEviction means that the server keeps evicting keys, or that it is marked as durable but
	// is allowed to evict keys.
	UnfitEviction UnfitReason = "eviction"
	// UnfitPersistence means that the server does not persist every write, although it is marked as
	// durable or was about to be marked.
	UnfitPersistence UnfitReason = "persistence"
	// UnfitSameServer means that the server is also listed under another address.
	UnfitSameServer UnfitReason = "same server"
	// UnfitSeveralServers means that connections to the node's address reach different servers.
	UnfitSeveralServers UnfitReason = "several servers"
	// UnfitClock means that the server's clock is more than 23 hours ahead of the client's.
	UnfitClock UnfitReason = "clock"
	// UnfitInfo means that the server's INFO lacks a field that a check needs.
	UnfitInfo UnfitReason = "info"
	// UnfitPermission means that the user lacks a permission that locks need. The error also
	// matches ErrNotPermitted.
	UnfitPermission UnfitReason = "permission"
)

// UnfitError is a redlock.ErrUnfit that explains why a node cannot safely vote. Use errors.As to obtain
// it from the error of a [Vote], [NodeState] or [Event].
type UnfitError struct {
	Reason UnfitReason
	// Other names the second server involved, if any. For a replica it is the master, under its
	// node name if the master is a node too. For a server that is listed twice it is the other
	// node.
	Other string
	// Text is a human-readable explanation.
	Text string
	// Err is the server's error, if that error revealed the problem.
	Err error
}

func (e *UnfitError) Error() string {
	text := lockerr.ErrUnfit.Error()
	if e.Reason == UnfitPermission {
		text += ": " + lockerr.ErrNotPermitted.Error()
	}
	if e.Text != "" {
		text += ": " + e.Text
	}
	if e.Err != nil {
		text += ": " + e.Err.Error()
	}
	return text
}

// Unwrap returns redlock.ErrUnfit, followed by redlock.ErrNotPermitted and Err where they apply.
func (e *UnfitError) Unwrap() []error {
	errs := []error{lockerr.ErrUnfit}
	if e.Reason == UnfitPermission {
		errs = append(errs, lockerr.ErrNotPermitted)
	}
	if e.Err != nil {
		errs = append(errs, e.Err)
	}
	return errs
}
