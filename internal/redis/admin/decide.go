package admin

import (
	"errors"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
)

// errNothingToChange means that the nodes already have the configuration, or have none.
var errNothingToChange = errors.New("nothing to change; only to declare servers that are all new, use init without --reconfigure")

// nothingToChange returns errNothingToChange with a reason, as a bad option.
func nothingToChange(why string) error {
	return fmt.Errorf("%w: %s: %w", backend.ErrBadOption, why, errNothingToChange)
}

// decide sets c.target and c.old. If an earlier run has begun this change, it continues with the
// epoch of that run.
func (c *change) decide() error {
	c.target = c.Conf
	newest, begun := c.newest()
	switch {
	case begun == nil:
		c.target.Epoch = newest + 1
	case len(filter(c.nodes, func(s *changeNode) bool { return s.isNew() && !s.inForce(*begun) })) > 0:
		c.target = *begun
	default:
		return nothingToChange("all nodes have this configuration")
	}
	found, err := c.findOld()
	if err == nil && !found && len(filter(c.nodes, func(s *changeNode) bool { return s.fenced })) == 0 {
		err = nothingToChange("no node has another configuration")
	}
	return err
}

// newest returns the highest epoch that a node shows. If all nodes of that epoch have our
// configuration, an earlier run has begun this change, and begun is that configuration.
func (c *change) newest() (epoch uint64, begun *protocol.Conf) {
	for _, s := range c.nodes {
		if s.shows != nil {
			epoch = max(epoch, s.shows.Epoch)
		}
	}
	for _, s := range c.nodes {
		if s.shows == nil || s.shows.Epoch < epoch {
			continue
		}
		disagrees := begun != nil && *begun != *s.shows
		if disagrees || !c.Conf.Matches(s.shows.String()) {
			return epoch, nil
		}
		begun = s.shows
	}
	return epoch, begun
}

// findOld sets c.old to the configuration that is to be replaced: the newest with other settings
// than the target. If there is none, it is the newest that differs only in its epoch.
func (c *change) findOld() (found bool, err error) {
	other := func(s *changeNode) bool {
		return s.was != nil && *s.was != c.target && !c.Conf.Matches(s.was.String())
	}
	nodes := filter(c.nodes, other)
	if len(nodes) == 0 {
		nodes = filter(c.nodes, func(s *changeNode) bool { return s.was != nil && *s.was != c.target })
	}
	for _, s := range nodes {
		if !found || s.was.Epoch > c.old.Epoch {
			c.old = *s.was
			found = true
		}
	}
	for _, s := range nodes {
		if s.was.Epoch == c.old.Epoch && *s.was != c.old {
			return true, fmt.Errorf("%w: nodes have different configurations of epoch %d: %v and %v", backend.ErrMismatch, c.old.Epoch, c.old, *s.was)
		}
	}
	return found, nil
}
