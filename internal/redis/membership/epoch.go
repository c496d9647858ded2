package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// mismatchError is why a node with another configuration does not vote.
type mismatchError struct {
	conf protocol.Conf
	backend.MismatchError
	// missing are the settings of conf that this client lacks.
	missing []string
}

func (e *mismatchError) Unwrap() error { return &e.MismatchError }

// Remedy says which settings are out of date: mostly those of a client, after a change of
// the nodes.
func (e *mismatchError) Remedy() string {
	if len(e.missing) == 0 {
		return ""
	}
	return "set " + strings.Join(e.missing, " and ") + " for all clients, or the same in their configuration files (in Go: Options)"
}

// missingSettings returns the settings with which a client that has mine would have theirs.
func missingSettings(mine, theirs protocol.Conf) (settings []string) {
	add := func(differs bool, format string, args ...any) {
		if differs {
			settings = append(settings, fmt.Sprintf(format, args...))
		}
	}
	named := !protocol.IsMembersHash(theirs.Members)
	add(mine.N != theirs.N || mine.Members != theirs.Members && !named, "REDLOCK_NODES to the list of the %d nodes in use", theirs.N)
	add(mine.Members != theirs.Members && named, "REDLOCK_CLUSTER=%s", theirs.Members)
	add(mine.Q != theirs.Q && (mine.N == theirs.N || theirs.Q != client.Majority(theirs.N)), "REDLOCK_QUORUM=%d", theirs.Q)
	add(mine.MaxTTL != theirs.MaxTTL, "REDLOCK_MAX_TTL=%gs", float64(theirs.MaxTTL)/1000)
	add(mine.Plain != theirs.Plain, "REDLOCK_PLAIN_KEYS=%v", theirs.Plain)
	return settings
}

// outdatedError is why a node does not vote that a change of configuration has
// passed by: nobody's quorum can be made with it any more, so unlike a mismatch it
// is in nobody's way.
type outdatedError struct{ epoch, newest uint64 }

func (e *outdatedError) Error() string {
	return fmt.Sprintf("outdated: it has the configuration of epoch %d, others have that of epoch %d", e.epoch, e.newest)
}

// recordOwnConf takes in the configuration of a node that we accept. That of a fenced node
// is not yet in force.
func (ro *Roster) recordOwnConf(r protocol.HelloReply) {
	if r.Standing == protocol.StandingMismatch || r.Was != "" {
		return
	}
	shown, _ := protocol.ParseGuard(r.Guard)
	conf, err := protocol.ParseConf(shown.Conf)
	if err != nil {
		return // it is blank, or has none
	}
	for need := ro.longestNeed.Load(); r.Need > need && !ro.longestNeed.CompareAndSwap(need, r.Need); need = ro.longestNeed.Load() {
	}
	for {
		seen := ro.ownConf.Load()
		if seen != nil && conf.Epoch <= seen.Epoch {
			return
		}
		if ro.ownConf.CompareAndSwap(seen, &conf) {
			return
		}
	}
}

// currentConf is our configuration as it is in force on the nodes: the epoch is theirs.
func (ro *Roster) currentConf() protocol.Conf {
	if seen := ro.ownConf.Load(); seen != nil {
		return *seen
	}
	return ro.Conf
}

// Mismatch returns why a node with this guard is not ours.
func (ro *Roster) Mismatch(guard string) error {
	if conf := FormerConf(guard); conf != nil && ro.Conf.Accepts(conf.String()) {
		return newFormerError()
	}
	shown, _ := protocol.ParseGuard(guard)
	conf, err := protocol.ParseConf(shown.Conf)
	if err != nil {
		return fmt.Errorf("%w: %w", backend.ErrMismatch, err)
	}
	mine := ro.currentConf()
	if ro.ownConf.Load() == nil {
		mine.Epoch = conf.Epoch // any would do
	}
	if ro.BestEffort {
		mine.MaxTTL = conf.MaxTTL
	}
	if anywhere := mine.AsAddressedBy(conf); !anywhere.Matches(shown.Conf) { // else the node was left behind
		mine = anywhere
	}
	m := &mismatchError{conf, backend.MismatchError{Text: strings.Join(mine.Diff(conf), ", ")}, missingSettings(mine, conf)}
	ro.recordIfNewer(m)
	return ro.asOutdated(m)
}

// recordOtherConf remembers the configuration that the node shows, if it is not ours, and in
// force: a fenced node shows one that other nodes may have by now.
func (m *Member) recordOtherConf(r protocol.HelloReply) {
	var shown *protocol.Conf
	if r.Standing == protocol.StandingMismatch && r.Was == "" {
		guard, _ := protocol.ParseGuard(r.Guard)
		if conf, err := protocol.ParseConf(guard.Conf); err == nil {
			shown = &conf
		}
	}
	m.otherConf.Store(shown)
}

// differsOnlyInName reports whether every node shows a configuration that differs from ours in
// nothing but the name that conf has for the cluster. One other node, or one that does not
// answer, may be a new one among the old. A client that took the name with such a list could
// hold what others hold.
func (ro *Roster) differsOnlyInName(conf protocol.Conf) bool {
	ours := ro.Conf
	ours.Members = conf.Members
	return !slices.ContainsFunc(ro.Members, func(m *Member) bool {
		shown := m.otherConf.Load()
		return shown == nil || *shown != conf || !ours.Accepts(conf.String())
	})
}

// describeOtherName says how the nodes were declared that differ from ours in their name only.
func (ro *Roster) describeOtherName(conf protocol.Conf) string {
	if ro.Cluster == "" && protocol.IsMembersHash(conf.Members) {
		return "these servers were declared under other addresses"
	}
	return fmt.Sprintf("these servers were declared as cluster %q", conf.Members)
}

// recordIfNewer remembers the configuration of m if it is newer than ours, and than others
// that were.
func (ro *Roster) recordIfNewer(m *mismatchError) {
	for {
		passed := ro.newerConf.Load()
		if m.conf.Epoch <= ro.currentConf().Epoch || passed != nil && m.conf.Epoch <= passed.conf.Epoch {
			return
		}
		if ro.newerConf.CompareAndSwap(passed, m) {
			return
		}
	}
}

// errForeign is why a blank node stays out beside nodes that are not ours.
var errForeign = fmt.Errorf("%w: lost its data, and another node has another configuration, or is being given one",
	backend.ErrQuarantined)

// whyNotAdopt returns why a blank node must not be given our configuration, nil if it
// may, now that the others have been asked.
//
// A client that is behind, or configured wrongly, would take the node away from those
// who are right, and with a quorum of such nodes begin a new life of its configuration.
// Therefore a newer one counts once it has been seen, whoever has forgotten it since or
// cannot be reached. Where a quorum votes under ours, it is in force, and one node more
// changes nothing.
func (ro *Roster) whyNotAdopt(others []client.TokenReport) error {
	passed := ro.newerConf.Load()
	switch {
	case client.CountVoters(others) >= ro.Conf.Q:
		return nil
	case client.HasForeignConf(others):
		return errForeign
	case passed != nil && passed.conf.Epoch > ro.currentConf().Epoch:
		return fmt.Errorf("lost its data, and others had another configuration: %w", passed)
	}
	return nil
}

// Reassess returns err as it is to be taken by now, when other nodes have been greeted: a
// configuration may turn out to be outdated, or to be ours under another name.
func (ro *Roster) Reassess(err error) error {
	if m, ok := err.(*mismatchError); ok && ro.differsOnlyInName(m.conf) {
		return &mismatchError{m.conf, backend.MismatchError{Text: ro.describeOtherName(m.conf), Cluster: m.conf.Members}, nil}
	}
	return ro.asOutdated(err)
}

// asOutdated returns err, or that the configuration in it is not in force any more.
func (ro *Roster) asOutdated(err error) error {
	var m *mismatchError
	if seen := ro.ownConf.Load(); seen != nil && errors.As(err, &m) && m.conf.Epoch < seen.Epoch {
		return &outdatedError{m.conf.Epoch, seen.Epoch}
	}
	return err
}

// IsOutdated reports whether a change of configuration has passed the node by.
func IsOutdated(err error) bool {
	var o *outdatedError
	return errors.As(err, &o)
}

// ConfOf returns the configuration that a node has stored, or nil for none.
func ConfOf(stored string) *protocol.Conf {
	conf, err := protocol.ParseConf(stored)
	if err != nil {
		return nil
	}
	return &conf
}
