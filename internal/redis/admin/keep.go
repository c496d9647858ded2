package admin

import (
	"context"
	"slices"
	"strings"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
)

// checkKept returns an error if ctx asks to keep a setting that the change would replace. It judges by the same
// replies as the change, which is refused if it cannot account for every configuration in use.
func (c *change) checkKept(ctx context.Context) error {
	passed, keeps := membership.Passed(ctx)
	if !keeps {
		return nil
	}
	ours := membership.SettingsOf(c.Conf)
	ours.Cluster = c.Cluster // it may have the form of a hash
	c.groups = c.findGroups()
	inUse := c.unreplaced()
	kept := ours
	for i, g := range inUse {
		s, err := c.keep(ours, g.conf, passed)
		switch {
		case err != nil:
			return err
		case i > 0 && s != kept:
			return lockerr.BadOption("%s and %s have different settings (%s): pass the ones that you want",
				nameList(inUse[0].voters), nameList(g.voters), strings.Join(settingChanges(inUse[0].conf, g.conf), ", "))
		}
		kept = s
	}
	if kept != ours {
		return &membership.KeptError{Settings: kept}
	}
	return nil
}

// keep returns s with the values of conf for the settings that were not passed.
func (c *change) keep(s membership.Settings, conf protocol.Conf, passed []string) (membership.Settings, error) {
	stored := membership.SettingsOf(conf)
	omitted := func(flag string) bool { return !slices.Contains(passed, flag) }
	if omitted("max-ttl") {
		s.MaxTTL = stored.MaxTTL
	}
	if omitted("plain-keys") {
		s.PlainKeys = stored.PlainKeys
	}
	if majority := client.Majority(c.Conf.N); omitted("quorum") && stored.Quorum != 0 && stored.Quorum != majority {
		if stored.Quorum < majority || stored.Quorum > c.Conf.N {
			return s, lockerr.BadOption("the stored quorum of %d does not fit the new list: pass --quorum, or --quorum 0 for a majority", stored.Quorum)
		}
		s.Quorum = stored.Quorum
	}
	if omitted("cluster") && stored.Cluster != "" {
		if conf.N != c.Conf.N || slices.ContainsFunc(c.nodes, (*changeNode).isRemoved) {
			return s, lockerr.BadOption("the cluster name is %q, and a new list needs a new name: "+
				"pass it with --cluster, or --cluster '' for none", stored.Cluster)
		}
		s.Cluster = stored.Cluster
	}
	return s, nil
}
