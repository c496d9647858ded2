package membership

import (
	"errors"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
)

// Judge returns why the node that has sent this reply gets no vote, or nil to accept it. A node in
// quarantine is accepted: the caller waits for the end of that. Judge also records which
// configuration the node shows, and which server it is.
func (m *Member) Judge(r protocol.HelloReply) error {
	if err := m.judgeAlone(r); err != nil {
		return err
	}
	if other := m.identify(r.Voter()); other != nil {
		// The two addresses may also have swapped their servers. A hello to the other will tell.
		go other.recheck()
		return SameServer(other.Node.Name())
	}
	m.roster.recordOwnConf(r)
	return nil
}

// judgeAlone is the part of Judge that does not compare the node's server with the other members.
func (m *Member) judgeAlone(r protocol.HelloReply) error {
	m.recordOtherConf(r)
	m.recordUse(r)
	if err := m.roster.Unfit(r); err != nil {
		return err
	}
	if r.Standing == protocol.StandingMismatch {
		return m.roster.Mismatch(r.Guard)
	}
	if m.roster.BestEffort && r.Standing == protocol.StandingQuarantined {
		return errReconfigured
	}
	return m.roster.FarAhead(r)
}

// RecordConf records which configuration the node shows, as Judge does, but does not judge it.
func (m *Member) RecordConf(r protocol.HelloReply) {
	m.recordOtherConf(r)
	m.recordUse(r)
	if m.roster.Unfit(r) == nil {
		m.roster.recordOwnConf(r)
	}
}

// ForgetServer records that it is no longer known which server the node is. Another member may then
// turn out to be that server.
func (m *Member) ForgetServer() {
	m.roster.mu.Lock()
	defer m.roster.mu.Unlock()
	m.voter = ""
	m.admittedAs = ""
}

// RecordAdmission records the server whose votes the client counts at this address, or "" for none. No other member
// can be that server meanwhile, even if an inspection finds that this address leads elsewhere.
func (m *Member) RecordAdmission(voter string) {
	m.roster.mu.Lock()
	defer m.roster.mu.Unlock()
	m.admittedAs = voter
}

// identify records which server the node is. If another member is that server already, it records
// none and returns that member: a server has one vote.
func (m *Member) identify(voter string) *Member {
	m.roster.mu.Lock()
	defer m.roster.mu.Unlock()
	m.voter = ""
	for _, other := range m.roster.Members {
		if voter != "" && other != m && (other.voter == voter || other.admittedAs == voter) {
			return other
		}
	}
	m.voter = voter
	return nil
}

// AsRefusal returns an UnfitError if a request has failed because of the server's setup or the
// user's rights. It returns any other error, such as an outage, unchanged.
func AsRefusal(err error) error {
	var c *protocol.CallError
	if !errors.As(err, &c) {
		return err
	}
	switch {
	case c.Denied && c.Lacks != "":
		return NotPermitted(fmt.Errorf("%w; %s", err, OrBestEffort))
	case c.Denied && !c.Unsupported:
		return NotPermitted(err)
	case c.Replica:
		return unfit(backend.UnfitReplica, "server is a replica")
	case c.Several:
		return SeveralServers()
	case c.Misplaced != "":
		return unfit(backend.UnfitMode, "%s", c.Misplaced)
	case c.Mode != "":
		return wrongMode(c.Mode)
	case c.Lacks != "":
		return unfit(backend.UnfitInfo, "%v; %s", c.Err, OrBestEffort)
	case c.Unsupported:
		return &backend.UnfitError{Reason: backend.UnfitVersion, Err: err}
	}
	return err
}

// IsRefusal reports whether err is about a node that has answered but gets no vote, as opposed to
// one that is down.
func IsRefusal(err error) bool {
	return errors.Is(err, lockerr.ErrUnfit) || errors.Is(err, lockerr.ErrMismatch) || errors.Is(err, lockerr.ErrQuarantined) || IsOutdated(err)
}
