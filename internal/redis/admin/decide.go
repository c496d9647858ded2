package admin

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
)

// errNothingToChange means that the nodes already have the configuration, or have none.
var errNothingToChange = errors.New("nothing to change; if these servers replace others, name the old servers with --old; " + onlyIfUnused)

// onlyIfUnused points to plain init, which must not be used for a move: it does not fence the old nodes.
const onlyIfUnused = "only if no other servers grant these locks, use init without --reconfigure to initialise new servers"

// nothingToChange returns errNothingToChange with a reason, as a bad option.
func nothingToChange(why string) error {
	return fmt.Errorf("%w: %s: %w", lockerr.ErrBadOption, why, errNothingToChange)
}

// decide sets c.groups and c.target, or returns the reason to change nothing. It reports whether a quorum votes under
// the target already, so that only the other new nodes have to catch up.
func (c *change) decide() (catchUp bool, err error) {
	c.groups = c.findGroups()
	if len(c.groups) == 0 {
		return false, cmp.Or(c.verifyMissing(), c.nothingToReplace())
	}
	if err := c.checkOneSet(); err != nil {
		return false, err
	}
	c.target = c.groups[len(c.groups)-1].conf
	if c.isOurs(c.target) && c.othersReplaced() {
		if err := c.verifyMissing(); err != nil {
			return false, err
		}
		switch {
		case len(c.lagging()) == 0:
			return false, nothingToChange("this configuration is already stored")
		case !slices.ContainsFunc(c.nodes, func(s *changeNode) bool { return s.storedConf != nil && !s.inForce(c.target) }):
			return false, nothingToChange("no other configuration is stored")
		case len(c.voting()) >= c.target.Q:
			return true, nil
		}
	}
	// Each run that fences has its own epoch, so a configured node is evidence of the fences of that run only.
	newest := c.target.Epoch
	c.target = c.Conf
	c.target.Epoch = newest + 1
	return false, nil
}

// nothingToReplace returns the error for nodes that are all blank.
func (c *change) nothingToReplace() error {
	if slices.ContainsFunc(c.nodes, (*changeNode).isRemoved) {
		return fmt.Errorf("%w: no configuration is stored, so nothing was fenced: check --old and the namespace; "+
			"if the old servers have lost their data, run init on them with the old settings, and repeat this; %s", lockerr.ErrBadOption, onlyIfUnused)
	}
	return nothingToChange("no other configuration is stored")
}

// isOurs reports whether conf has the settings that the operator asks for, in any epoch.
func (c *change) isOurs(conf protocol.Conf) bool { return c.Conf.Matches(conf.String()) }

// othersReplaced reports whether all configurations but the target have been replaced, and all old
// nodes that answer are fenced.
func (c *change) othersReplaced() bool {
	unfenced := slices.ContainsFunc(c.nodes, func(s *changeNode) bool { return s.isRemoved() && s.answers() && !s.fenced })
	return !unfenced && !slices.ContainsFunc(c.unreplaced(), func(g *group) bool { return g.conf != c.target })
}

// voting returns the new nodes that vote under the target.
func (c *change) voting() []*changeNode {
	return filter(c.nodes, func(s *changeNode) bool {
		return s.isNew() && s.inForce(c.target) && s.hello.Standing == protocol.StandingOK
	})
}

// lagging returns the new nodes that do not have the target configuration yet.
func (c *change) lagging() []*changeNode {
	return filter(c.nodes, func(s *changeNode) bool { return s.isNew() && !s.inForce(c.target) })
}

// checkOneSet refuses a new list that mixes two sets of servers of which neither is newer. That is
// more likely a wrong address than a merger.
func (c *change) checkOneSet() error {
	newest := c.groups[len(c.groups)-1].conf.Epoch
	sets := filter(c.groups, func(g *group) bool {
		return g.conf.Epoch == newest && !c.isOurs(g.conf) && slices.ContainsFunc(g.voters, (*changeNode).isNew)
	})
	if len(sets) > 1 {
		return fmt.Errorf("%w: nodes have different configurations of epoch %d: %v and %v", lockerr.ErrMismatch, newest, sets[0].conf, sets[1].conf)
	}
	return nil
}

// checkDistinct refuses a change after which clients of the old nodes would have the new configuration.
// A cluster name hides the list of nodes. Two Clusters have the same names for their nodes, and so may
// two masters behind Sentinel.
func (c *change) checkDistinct() error {
	// An old node that is dead or empty shows no configuration, but an empty new node reveals that it is being
	// replaced. If any node is fenced, the operator is more likely reversing a change.
	replacing := c.Cluster != "" &&
		!slices.ContainsFunc(c.nodes, func(s *changeNode) bool { return s.fenced }) &&
		slices.ContainsFunc(c.nodes, func(s *changeNode) bool { return s.isNew() && s.storedConf == nil }) &&
		slices.ContainsFunc(c.nodes, func(s *changeNode) bool { return s.votingConf != nil && c.isOurs(*s.votingConf) })
	for _, s := range filter(c.nodes, (*changeNode).isRemoved) {
		hasOurs := s.votingConf != nil && c.isOurs(*s.votingConf)
		switch {
		case hasOurs && s.sameName != nil && c.Cluster == "":
			return fmt.Errorf("%w: an old and a new node are both called %s, so no client could tell them apart: "+
				"give the new nodes a name with --cluster (in Go: Options.Cluster)", lockerr.ErrBadOption, s.node.Name())
		case hasOurs, replacing && s.storedConf == nil:
			return fmt.Errorf("%w: %s cannot be replaced under the same cluster name, because clients with the old list would still be accepted: "+
				"choose a new name with --cluster (in Go: Options.Cluster)", lockerr.ErrBadOption, s.node.Name())
		}
	}
	return nil
}
