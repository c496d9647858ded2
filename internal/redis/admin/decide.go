package admin

import (
	"errors"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
)

// errNothingToChange tells that there is nothing to change.
var errNothingToChange = errors.New("nothing to change; only to declare servers that are all new, use init without --reconfigure")

func nothingToChange(why string) error {
	return fmt.Errorf("%w: %s: %w", backend.ErrBadOption, why, errNothingToChange)
}

// decide finds out from what to what the configuration changes.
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

// newest is the highest epoch of all, and the configuration of it if that is the
// one we want: an earlier run has begun to change to it.
func (c *change) newest() (epoch uint64, begun *protocol.Conf) {
	for _, s := range c.nodes {
		if s.shows != nil {
			epoch = max(epoch, s.shows.Epoch)
		}
	}
	for _, s := range c.nodes {
		switch {
		case s.shows == nil || s.shows.Epoch < epoch:
		case !c.Conf.Matches(s.shows.String()), begun != nil && *begun != *s.shows:
			return epoch, nil
		default:
			begun = s.shows
		}
	}
	return epoch, begun
}

// findOld finds the configuration that is to be replaced: another one than the
// target, or, if there is none, one of an earlier epoch.
func (c *change) findOld() (found bool, err error) {
	other := func(s *changeNode) bool {
		return s.was != nil && *s.was != c.target && !c.Conf.Matches(s.was.String())
	}
	sites := filter(c.nodes, other)
	if len(sites) == 0 {
		sites = filter(c.nodes, func(s *changeNode) bool { return s.was != nil && *s.was != c.target })
	}
	for _, s := range sites {
		if !found || s.was.Epoch > c.old.Epoch {
			c.old, found = *s.was, true
		}
	}
	for _, s := range sites {
		if s.was.Epoch == c.old.Epoch && *s.was != c.old {
			return true, fmt.Errorf("%w: nodes have different configurations of epoch %d: %v and %v", backend.ErrMismatch, c.old.Epoch, c.old, *s.was)
		}
	}
	return found, nil
}
