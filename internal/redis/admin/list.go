package admin

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/glob"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

const (
	// A sample of a node ends with the page that brings it to sampleNames names, or after samplePages.
	sampleNames = 1000
	samplePages = 100
	// scanCount is how many keys a node looks at for a page: about a millisecond, in which it does nothing else.
	scanCount = 1000
	// inspectBatch is how many names a node is asked about in one call.
	inspectBatch = 64
)

// listing is a List in progress. A node that has failed once is not asked again: each request would
// wait for the same timeout.
type listing struct {
	*Operator
	nodes []*listedNode
	// sample ends the scan of a large database early.
	sample bool
}

func (o *Operator) newListing() *listing {
	return &listing{Operator: o, nodes: lists.Map(o.Members, func(m *membership.Member) *listedNode { return &listedNode{node: m.Node} })}
}

// listedNode is one node in a listing.
type listedNode struct {
	node   membership.Node
	failed error
	names  []string
	// truncated is set if the scan has ended before the last page.
	truncated bool
	// reply is about the latest batch of names, and nil if there was none.
	reply *protocol.Reply
	took  time.Duration
}

// List returns the holders of the names that match. It asks the nodes directly, without a hello and
// whatever their guards show, because it has to work where locks do not.
//
// First every node is scanned for names. A scan takes several pages, so two nodes may differ only
// because a lease was acquired or released in between. Therefore the holders are read in a second
// step, at all nodes at once.
func (o *Operator) List(ctx context.Context, pattern string) ([]backend.Status, error) {
	if pattern == "" {
		pattern = "*"
	}
	matcher, err := glob.Parse(pattern)
	if err != nil {
		return nil, lockerr.BadOption("pattern %s: %v", oneline.Quote(pattern), err)
	}
	ctx, ended := o.Client.Track(ctx)
	defer ended()

	l := o.newListing()
	l.forEachNode(func(s *listedNode) error { return l.scan(ctx, s, l.Keys, pattern, matcher.Match) })
	if l.Keys.Plain { // the traces are in the namespace all the same
		l.forEachNode(func(s *listedNode) error {
			return l.scan(ctx, s, protocol.Keyspace{Namespace: l.Keys.Namespace}, pattern, matcher.Match)
		})
	}
	l.forEachNode(func(s *listedNode) error { return l.scanMinHolds(ctx, s, matcher.Match) })
	return l.inspectAll(ctx), l.err(ctx, pattern)
}

// sampleLeases is a List whose cost does not grow with the database, and which leaves out minimum holds. It also
// returns how far it got on each node, in the order of the members.
func (o *Operator) sampleLeases(ctx context.Context) ([]backend.Status, []*listedNode) {
	l := o.newListing()
	l.sample = true
	l.forEachNode(func(s *listedNode) error { return l.scan(ctx, s, l.Keys, "*", func(string) bool { return true }) })
	return l.inspectAll(ctx), l.nodes
}

// inspectAll returns the holders of the names that the scans have found, sorted by name.
func (l *listing) inspectAll(ctx context.Context) []backend.Status {
	all := slices.Concat(lists.Map(l.nodes, func(s *listedNode) []string { return s.names })...)
	slices.Sort(all)
	var found []backend.Status
	for names := range slices.Chunk(slices.Compact(all), inspectBatch) {
		found = l.inspectBatch(ctx, names, found)
	}
	return found
}

// forEachNode calls do concurrently for every node that has not failed, and records its error.
func (l *listing) forEachNode(do func(*listedNode) error) {
	wait.Each(l.nodes, func(s *listedNode) {
		s.reply = nil
		if s.failed == nil {
			s.failed = do(s)
		}
	})
}

// portablePattern returns a pattern that matches at least as much, and that all servers read alike. Miniredis matches
// characters in place of bytes, and panics at text that is not valid UTF-8. With plain keys the pattern stays as it
// is, because it keeps the keys of the application out.
func portablePattern(keys protocol.Keyspace, pattern string) string {
	firstSpecial := strings.IndexFunc(pattern, func(r rune) bool { return r >= utf8.RuneSelf || strings.ContainsRune(`?[\`, r) })
	if firstSpecial < 0 || keys.Plain {
		return pattern
	}
	return pattern[:firstSpecial] + "*"
}

// scan adds the names on the node to s.names. The node filters them by pattern, and match makes the final decision.
func (l *listing) scan(ctx context.Context, s *listedNode, keys protocol.Keyspace, pattern string, match func(string) bool) error {
	page := protocol.Scan{Keys: keys, Pattern: portablePattern(keys, pattern), Count: scanCount}
	for pages := 1; ; pages++ {
		reply, err := wait.Within(ctx, membership.Timeout(s.node), s.node.Scan, page)
		if err != nil {
			return membership.AsRefusal(err)
		}
		for _, name := range reply.Names {
			if l.CheckName(name) == nil && match(name) {
				s.names = append(s.names, name)
			}
		}
		if reply.Next == "" {
			return nil
		}
		if l.sample && (len(s.names) >= sampleNames || pages == samplePages) {
			s.truncated = true
			return nil
		}
		page.Cursor = reply.Next
	}
}

// inspectBatch asks all nodes for the holders of names, and appends each lock that exists on some node to found.
func (l *listing) inspectBatch(ctx context.Context, names []string, found []backend.Status) []backend.Status {
	ops := lists.Map(names, func(name string) protocol.Op {
		return protocol.Op{Kind: protocol.Inspect, Name: name, NameReaders: true}
	})
	call := &protocol.Call{Keys: l.Keys, BestEffort: l.BestEffort, MaxTTL: l.Conf.MaxTTL, Clocks: l.Clocks(), Ops: ops}
	sent := l.Clock.Now()
	l.forEachNode(func(s *listedNode) (err error) {
		s.reply, err = wait.Within(ctx, membership.Timeout(s.node), s.node.Call, call)
		s.took = l.Clock.Now().Sub(sent)
		if err != nil {
			return membership.AsRefusal(err)
		}
		return firstFailure(s.reply.Answers)
	})
	for k, name := range names {
		views := lists.Map(l.nodes, func(s *listedNode) View { return s.viewOf(k) })
		s, _ := l.status(name, views)
		taken := s.Held || s.Partial
		applicationKey := l.Keys.Plain && !slices.ContainsFunc(views, View.ours)
		if taken && !applicationKey {
			found = append(found, s)
		}
	}
	return found
}

// firstFailure returns the first error among answers, such as a missing permission, or nil.
func firstFailure(answers []protocol.Answer) error {
	for _, a := range answers {
		if a.Code == protocol.Failed {
			return membership.WithHolder(backend.Vote{}, &a).Err
		}
	}
	return nil
}

// viewOf returns the node's answer about name number k of the batch.
func (s *listedNode) viewOf(k int) View {
	if s.reply == nil {
		return View{Vote: s.vote()}
	}
	a := s.reply.Answers[k]
	return View{Answer: a, Vote: membership.WithHolder(backend.Vote{Node: s.node.Name(), Took: s.took}, &a), Time: s.reply.Time}
}

// vote returns a grant if the node has answered every request, and otherwise why it has not.
func (s *listedNode) vote() backend.Vote {
	v := backend.Vote{Node: s.node.Name(), Outcome: backend.OutcomeGranted}
	switch err := s.failed; {
	case errors.Is(err, context.DeadlineExceeded):
		v.Outcome = backend.OutcomeSilent
	case err != nil:
		v.Outcome = backend.OutcomeFailed
		v.Err = err
	}
	return v
}

// err returns an error if fewer than a quorum of nodes were read in full. The list may then lack
// names that are held.
func (l *listing) err(ctx context.Context, pattern string) error {
	votes := lists.Map(l.nodes, (*listedNode).vote)
	if countOutcome(votes, backend.OutcomeGranted) >= l.Conf.Q {
		return nil
	}
	return l.Failure("list", pattern, votes, NoQuorumReasons(ctx, votes)...)
}
