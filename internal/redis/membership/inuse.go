package membership

import (
	"fmt"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
)

// Clients with best effort need no configuration on a node, but once it has one, they have to match it.
// A checked client that gave a blank node its configuration could therefore stop a running service. It
// gives way to such clients, unless it was there before them.

const (
	// InUseText says that clients with best effort use a node that has no configuration.
	InUseText = "the server is in use with best effort"
	// whyInUse is the cause of a quarantine on such a node, with the remedy for the usual mistake.
	whyInUse = InUseText + ", so add --best-effort"
)

// InUseError is why a blank node that clients with best effort use gives a checked client no vote. It is an
// ErrQuarantined, like the error of every other blank node.
type InUseError struct {
	// Conflict describes the clients that our configuration would shut out. It is empty if none are known.
	Conflict string
}

// Error returns the cause and the remedy.
func (e *InUseError) Error() string {
	if !e.Refuses() {
		return whyInUse
	}
	return whyInUse + ": " + e.Consequence()
}

// Refuses reports whether e has a Conflict, so that the quarantine does not end. e may be nil.
func (e *InUseError) Refuses() bool { return e != nil && e.Conflict != "" }

// Consequence says what our configuration would do. It needs a Conflict.
func (e *InUseError) Consequence() string {
	return "the checked mode would shut out clients with " + e.Conflict
}

// Unwrap returns ErrQuarantined.
func (e *InUseError) Unwrap() error { return backend.ErrQuarantined }

// UsedWithBestEffort lets the command tell this error from other quarantines.
func (e *InUseError) UsedWithBestEffort() {}

// InUse returns an error if the last hellos have found clients with best effort on a blank node, and this
// client has to give way to them. Otherwise it returns nil. One node's clients count for all nodes,
// because the others may have restarted since those clients last ran.
func (ro *Roster) InUse() *InUseError {
	if ro.cameFirst() {
		return nil
	}
	var found *InUseError
	for _, m := range ro.Members {
		if use := m.lastShown().use; use.Seen {
			if conflict := ro.conflictWith(use); conflict != "" {
				return &InUseError{Conflict: conflict}
			}
			found = &InUseError{}
		}
	}
	if ro.SawConf() { // the nodes have lost it, and it would shut out none of these clients
		return nil
	}
	return found
}

// cameFirst reports whether our configuration takes precedence over clients with best effort. They have had to
// match it if a node still shows it, or if this client was taking locks under it when the nodes lost it.
// A client with best effort stores no configuration, and so has no reason to give way either.
func (ro *Roster) cameFirst() bool {
	stillShown := slices.ContainsFunc(ro.Members, func(m *Member) bool { return m.lastShown().ownConf })
	return ro.BestEffort || stillShown || ro.SawConf() && ro.AskedForLock.Load()
}

// conflictWith describes the clients of use that our configuration would shut out, or returns "".
func (ro *Roster) conflictWith(use protocol.BestEffortUse) string {
	theirs := use.Needs
	theirs.MaxTTL = ro.Conf.MaxTTL
	switch {
	case !use.Known():
		return ""
	case theirs.Plain && !ro.Conf.Plain:
		return "plain keys"
	case !theirs.Plain && ro.Conf.Plain:
		return "namespaced keys"
	case use.Needs.MaxTTL > ro.Conf.MaxTTL:
		return fmt.Sprint("a TTL of ", time.Duration(use.Needs.MaxTTL)*time.Millisecond)
	case use.Mixed || !ro.Conf.Accepts(theirs.String()):
		return "other settings"
	}
	return ""
}

// shownUse is what a node's last hello says about who uses it.
type shownUse struct {
	// ownConf is set if the node has our configuration.
	ownConf bool
	use     protocol.BestEffortUse
	// hasCounted is set if the node is blank, but has been asked for locks.
	hasCounted bool
}

// recordUse sets m.shown from a reply.
func (m *Member) recordUse(r protocol.HelloReply) {
	blank := protocol.Heeded(r.Guard).Conf == protocol.NoConf
	m.shown.Store(&shownUse{
		ownConf:    !blank && r.Standing != protocol.StandingMismatch,
		use:        r.BestEffortUse,
		hasCounted: blank && r.Counter > 0,
	})
}

// lastShown returns the zero value if the node has not answered yet.
func (m *Member) lastShown() shownUse {
	if shown := m.shown.Load(); shown != nil {
		return *shown
	}
	return shownUse{}
}
