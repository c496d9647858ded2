package membership

import (
	"errors"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
)

// Judge returns why the node's vote cannot be accepted.
func (m *Member) Judge(r protocol.HelloReply) error {
	m.recordOtherConf(r)
	if err := m.roster.Unfit(r); err != nil {
		return err
	}
	if r.Standing == protocol.StandingMismatch {
		return m.roster.Mismatch(r.Guard)
	}
	if m.roster.BestEffort && r.Standing == protocol.StandingQuarantined {
		return errReconfigured
	}
	if other := m.identify(r.Voter()); other != nil {
		// Or it was, and the two have changed places: the other one is to look.
		go other.recheck()
		return SameServer(other.Node.Name())
	}
	m.roster.recordOwnConf(r)
	return nil
}

// RecordConf takes in which configuration the node shows, and passes no judgement.
func (m *Member) RecordConf(r protocol.HelloReply) {
	m.recordOtherConf(r)
	if m.roster.Unfit(r) == nil {
		m.roster.recordOwnConf(r)
	}
}

// ForgetServer takes in that it is no longer known which server the node is.
func (m *Member) ForgetServer() { m.identify("") }

// identify notes which voter the node is. If another member is that voter already, it returns
// that one: a server counts once.
func (m *Member) identify(voter string) *Member {
	m.roster.mu.Lock()
	defer m.roster.mu.Unlock()
	m.voter = ""
	for _, other := range m.roster.Members {
		if voter != "" && other.voter == voter {
			return other
		}
	}
	m.voter = voter
	return nil
}

// AsRefusal turns what a server cannot or may not do into an UnfitError.
func AsRefusal(err error) error {
	var c *protocol.CallError
	switch {
	case !errors.As(err, &c):
	case c.Denied && c.Lacks != "":
		return NotPermitted(fmt.Errorf("%w; %s", err, OrBestEffort))
	case c.Denied:
		return NotPermitted(err)
	case c.Several:
		return SeveralServers()
	case c.Misplaced != "":
		return unfit(backend.UnfitMode, "%s", c.Misplaced)
	case c.Mode != "":
		return wrongMode(c.Mode)
	case c.Version != "" && TooOld(c.Version) != nil:
		return TooOld(c.Version)
	case c.Lacks != "":
		return unfit(backend.UnfitInfo, "%v; %s", c.Err, OrBestEffort)
	}
	return err
}

// IsRefusal reports whether err is about a node that has answered, and has no vote as it is.
func IsRefusal(err error) bool {
	return errors.Is(err, backend.ErrUnfit) || errors.Is(err, backend.ErrMismatch) || errors.Is(err, backend.ErrQuarantined) || IsOutdated(err)
}
