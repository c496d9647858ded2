package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/wait"
)

// A fence lasts only as long as the node's data. On a node that has lost it, a holder that has not seen the fence
// would reclaim its lease, and renew it beside the holders of the new configuration. A new node that restarts empty
// also forgets that its quarantine had to cover a longer max-ttl. So a change goes on only once the old leases have
// ended behind fences that have held all the while.

// maxFencings bounds how often one run fences nodes that keep losing their fences.
const maxFencings = 3

// outlastLeases waits until no lease of an old configuration is valid, and sets c.waited. It fences a node again if it
// has lost its fence meanwhile. Refusing would be worse, because only this run still knows that node's tokens.
func (c *change) outlastLeases(ctx context.Context) error {
	ctx, end := c.Client.Track(ctx)
	defer end()
	for fencings := 1; ; fencings++ {
		if err := c.awaitLeases(ctx); err != nil {
			return err
		}
		lost, err := c.lostFences(ctx)
		switch {
		case err != nil, len(lost) == 0:
			return err
		case fencings == maxFencings:
			return tooFew(len(c.nodes), "%s keeps restarting or losing its data: run it again when that has stopped", nameList(lost))
		}
		if err := c.fenceAgain(ctx, lost); err != nil {
			return err
		}
	}
}

// awaitLeases waits until the leases from before the last fence have ended, and sets c.waited.
func (c *change) awaitLeases(ctx context.Context) error {
	c.waited = 0
	fencedAt := c.Clock.Awake()
	left := c.leasesEnd(ctx).Sub(c.Clock.Awake())
	if left <= 0 {
		return nil
	}
	countdown := wait.Countdown{Logger: c.Logger, Message: nodetext.LogChangeWaits}
	for left > 0 {
		step := min(left, countdown.Log(left))
		if !wait.Sleep(ctx, step) {
			return fmt.Errorf("interrupted before the locks that were held had expired: %w", context.Cause(ctx))
		}
		left -= step
	}
	c.waited = c.Clock.Awake().Sub(fencedAt)
	return nil
}

// leasesEnd returns a time by which all leases of the old configurations have ended, if the fences hold.
//
// A valid lease has its key on one of any N-q+1 members that have lost nothing. If there are fewer such members, or a
// node's keys cannot be read, only max-ttl limits the leases.
func (c *change) leasesEnd(ctx context.Context) monotime.Instant {
	fencedAt := c.Clock.Awake()
	after := func(from monotime.Instant, ttl time.Duration) monotime.Instant {
		return from.Add(ttl + time.Duration(float64(ttl)*c.DriftRate))
	}
	maxTTL := c.oldMaxTTL()
	latest := after(fencedAt, maxTTL)
	if slices.ContainsFunc(c.unreplaced(), func(g *group) bool { return lists.Count(g.members, g.knowsKeys) < g.need() }) {
		return latest
	}
	ctx, cancel := context.WithTimeout(ctx, maxTTL) // a large database takes long to scan
	defer cancel()
	ends := wait.Map(filter(c.nodes, (*changeNode).answers), func(s *changeNode) (end monotime.Instant) {
		for _, keys := range c.oldKeyspaces() {
			left, err := s.longestLease(ctx, keys, maxTTL, c.Clocks)
			if err != nil {
				return latest
			}
			end = max(end, after(c.Clock.Awake(), left))
		}
		return end
	})
	return min(slices.Max(ends), latest)
}

// oldMaxTTL returns the largest max-ttl under which a node has voted. An empty node knows it only from a holder.
func (c *change) oldMaxTTL() time.Duration {
	var longest int64
	for _, s := range c.nodes {
		longest = max(longest, s.hello.Loss.MaxTTL)
		if s.votingConf != nil {
			longest = max(longest, s.votingConf.MaxTTL)
		}
	}
	return time.Duration(longest) * time.Millisecond
}

// oldKeyspaces returns the keyspaces in which the configurations that have taken effect store their leases.
func (c *change) oldKeyspaces() (all []protocol.Keyspace) {
	for _, g := range filter(c.groups, c.tookEffect) {
		keys := c.Keys
		keys.Plain = g.conf.Plain
		if !slices.Contains(all, keys) {
			all = append(all, keys)
		}
	}
	return all
}

// longestLease returns how long the longest of the node's leases still lasts, or 0 if it has none.
func (s *changeNode) longestLease(ctx context.Context, keys protocol.Keyspace, maxTTL time.Duration, clocks func() monotime.Clocks) (longest time.Duration, err error) {
	for scan := (protocol.Scan{Keys: keys, Pattern: "*", Count: scanCount}); ; {
		page, err := wait.Within(ctx, membership.Timeout(s.node), s.node.Scan, scan)
		if err != nil {
			return 0, err
		}
		for names := range slices.Chunk(page.Names, inspectBatch) {
			ops := lists.Map(names, func(name string) protocol.Op { return protocol.Op{Kind: protocol.Inspect, Name: name} })
			call := &protocol.Call{Keys: keys, MaxTTL: maxTTL.Milliseconds(), Clocks: clocks(), Ops: ops}
			reply, err := wait.Within(ctx, membership.Timeout(s.node), s.node.Call, call)
			if err != nil {
				return 0, err
			}
			for _, a := range reply.Answers {
				switch v := (View{Answer: a}); {
				case !v.answered(), v.breakable() && a.Remaining < 0:
					return maxTTL, nil
				case v.breakable():
					longest = max(longest, client.Remaining(&a)+time.Millisecond) // the node has rounded down
				}
			}
		}
		if page.Next == "" {
			return longest, nil
		}
		scan.Cursor = page.Next
	}
}

// lostFences returns the nodes that have restarted or lost data since they were fenced, and notes their present
// guards. It waits for nodes that are starting, and fails if it cannot do without one that stays away.
func (c *change) lostFences(ctx context.Context) (lost []*changeNode, err error) {
	fenced := filter(c.nodes, (*changeNode).answers)
	again := lists.Map(fenced, func(s *changeNode) *changeNode { return &changeNode{node: s.node, member: s.member} })
	wait.Nodes(ctx, c.ConnectWait, c.Logger, func() []backend.NodeState {
		forEachNode(ctx, again, func(ctx context.Context, s *changeNode) { s.readState(ctx, c.Operator) })
		return lists.Map(again, (*changeNode).state)
	})
	for i, s := range fenced {
		now := again[i]
		s.err = now.err
		if s.answers() && (now.guard != s.guard || now.hello.Incarnation != s.hello.Incarnation) {
			s.guard, s.hello.Incarnation = now.guard, now.hello.Incarnation
			lost = append(lost, s)
		}
	}
	if err := joinErrors(filter(fenced, (*changeNode).isNew)); err != nil {
		return nil, fmt.Errorf("%w: run it again", err)
	}
	return lost, c.verifyMissing()
}

// fenceAgain fences the nodes that have lost their fences, and gives the new nodes the minimum holds again.
func (c *change) fenceAgain(ctx context.Context, lost []*changeNode) error {
	for _, s := range lost {
		c.Logger.Warn("redlock: a server has restarted or lost data during the change, so it is fenced again", "node", s.node.Name())
	}
	forEachNode(ctx, lost, func(ctx context.Context, s *changeNode) { s.fence(ctx, c) })
	for _, s := range lost {
		s.countersIntact = false // even if it has voted since, it may have lost the keys of leases
		c.floor = max(c.floor, s.reply.Highest)
		c.byClock = c.byClock || s.reply.ByClock
	}
	if err := joinErrors(lost); err != nil {
		return err
	}
	return c.copyMinHolds(ctx)
}
