package membership

import (
	"context"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// Clients with best effort need no configuration on a node, but once it has one, they have to match it.
// A checked client that gave a blank node its configuration could therefore stop a running service. It
// gives way to such clients, unless it was there before them.

// InUseError is why a blank node that clients with best effort use gives a checked client no vote. It is an
// ErrQuarantined, like the error of every other blank node.
type InUseError struct {
	needs protocol.Conf
	// conflict describes the clients that our configuration would shut out. It is empty if none are known.
	conflict string
}

// Error returns the cause, and the remedy for the usual mistake.
func (e *InUseError) Error() string { return e.Cause() + ", so add --best-effort" }

// Cause returns the text without the remedy.
func (e *InUseError) Cause() string {
	switch {
	case e.Refuses():
		return "the server is in use with best effort, and the checked mode would shut out clients with " + e.conflict
	case e.needs != protocol.UnknownNeeds:
		return "the server is in use with best effort"
	}
	return "the server seems to be in use with best effort" // a checked client's frames can look the same
}

// Refuses reports whether our configuration would shut clients out, so that the quarantine does not end.
// e may be nil.
func (e *InUseError) Refuses() bool { return e != nil && e.conflict != "" }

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
		for _, needs := range m.lastShown().needs {
			switch e := ro.inUseError(needs); {
			case e.Refuses():
				return e
			case found == nil, needs != protocol.UnknownNeeds:
				found = e
			}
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

// ConfIsCurrent reports whether a node has shown our configuration, and none has last shown another that may
// have replaced it.
func (ro *Roster) ConfIsCurrent() bool {
	own := ro.ownConf.Load()
	return own != nil && !slices.ContainsFunc(ro.Members, func(m *Member) bool {
		other := m.lastShown().otherConf
		return other != nil && other.Epoch >= own.Epoch
	})
}

// inUseError compares our configuration with the needs of one client.
func (ro *Roster) inUseError(needs protocol.Conf) *InUseError {
	e := &InUseError{needs: needs}
	theirs := needs
	theirs.MaxTTL = ro.Conf.MaxTTL
	switch {
	case needs == protocol.UnknownNeeds:
	case needs.Plain && !ro.Conf.Plain:
		e.conflict = "plain keys"
	case !needs.Plain && ro.Conf.Plain:
		e.conflict = "namespaced keys"
	case needs.MaxTTL > ro.Conf.MaxTTL:
		e.conflict = fmt.Sprint("a TTL of ", time.Duration(needs.MaxTTL)*time.Millisecond)
	case needs.N > 0 && !ro.Conf.Accepts(theirs.String()): // a lease does not show the nodes
		e.conflict = "another list of nodes or quorum"
	}
	return e
}

// Announce adds needs to what the node knows of its clients with best effort, unless it has a configuration.
func (m *Member) Announce(ctx context.Context, needs protocol.Conf) (protocol.HelloReply, error) {
	h := protocol.Hello{Keys: m.roster.Keys, Conf: needs, Intent: protocol.IntentAnnounce, BestEffort: true}
	return wait.Within(ctx, RequestTimeout, m.Node.Hello, h)
}

// shownUse is what a node's last hello says about who uses it.
type shownUse struct {
	// ownConf is set if the node has our configuration.
	ownConf bool
	// otherConf is a different configuration that the node has, or had until it became blank. Unlike
	// Member.otherConf, it survives a data loss and includes the configuration of a fenced node.
	otherConf *protocol.Conf
	blank     bool
	// hasGranted is set if the node is blank, but has counters.
	hasGranted bool
	needs      []protocol.Conf
}

// needsUnknown reports whether the node has clients with best effort that have not said what they need.
func (s shownUse) needsUnknown() bool { return slices.Contains(s.needs, protocol.UnknownNeeds) }

// GrantedWithoutConf reports whether a blank node may have served clients with best effort. Unlike InUse,
// it takes any counter as a sign of them.
func (ro *Roster) GrantedWithoutConf() bool {
	return !ro.cameFirst() && slices.ContainsFunc(ro.Members, func(m *Member) bool {
		shown := m.lastShown()
		return shown.hasGranted || len(shown.needs) > 0
	})
}

// recordUse sets m.shown from a reply.
func (m *Member) recordUse(r protocol.HelloReply) {
	conf := ConfOf(protocol.Heeded(r.Guard).Conf)
	shown := shownUse{blank: conf == nil, hasGranted: conf == nil && r.Counter > 0, needs: r.BestEffortUse.Needs()}
	switch {
	case shown.blank:
		shown.otherConf = m.lastShown().otherConf
	case r.Standing == protocol.StandingMismatch:
		shown.otherConf = conf
	default:
		shown.ownConf = true
	}
	m.shown.Store(&shown)
}

// lastShown returns the zero value if the node has not answered yet.
func (m *Member) lastShown() shownUse {
	if shown := m.shown.Load(); shown != nil {
		return *shown
	}
	return shownUse{}
}
