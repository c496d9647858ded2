package admin

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/wait"
)

const (
	// clockSpan is how long the nodes' clocks are watched.
	clockSpan = time.Second
	// examTimeoutFactor scales a hello's timeout for Examine, which needs this many times the round trips.
	examTimeoutFactor = 3
)

// facts is the input of the checks. Only gather contacts the nodes.
type facts struct {
	*Operator // only for its settings, and its rules for a hello
	nodes     []*nodeFacts
	// withoutTTL are the names with a key that never expires, as far as they could be listed.
	withoutTTL []string
	// listed says how far that listing got on each of nodes.
	listed []*listedNode
}

// nodeFacts is what is known of one node.
type nodeFacts struct {
	member *membership.Member
	name   string
	// first and last are hellos, at least clockSpan apart.
	first, last probe
	exam        protocol.ExamReply
	examErr     error
	// quarantined is why the node does not vote, if it is in quarantine. The fields below describe
	// that quarantine.
	quarantined error
	left        time.Duration
	// blank is set if the node has no configuration.
	blank bool
	// fenced is set if time does not end the quarantine.
	fenced bool
}

// probe is the result of a read-only hello, with the times at which it was sent and answered.
type probe struct {
	reply          protocol.HelloReply
	err            error
	sent, received monotime.Instant
	wall           time.Time // at sent
}

// took returns the round trip.
func (l *probe) took() time.Duration { return l.received.Sub(l.sent) }

// gather collects everything that the checks need from the nodes.
func (o *Operator) gather(ctx context.Context) *facts {
	f := &facts{Operator: o}
	var wg sync.WaitGroup
	for _, m := range o.Members {
		n := &nodeFacts{member: m, name: m.Node.Name()}
		f.nodes = append(f.nodes, n)
		wg.Go(func() { o.firstProbe(ctx, n) })
	}
	wg.Go(func() { f.findWithoutTTL(ctx) })
	wg.Wait()
	wait.Sleep(ctx, clockSpan)
	wait.Each(f.nodes, func(n *nodeFacts) { n.last = o.probe(ctx, n.member) })
	for _, n := range f.nodes {
		if n.answered() {
			n.member.RecordConf(n.last.reply)
		}
	}
	clocks := membership.StampOf(lists.Map(f.nodes, func(n *nodeFacts) protocol.HelloReply { return n.last.reply }), o.Clocks())
	for _, n := range f.nodes { // a separate loop, because this needs the configurations of all nodes
		n.predictQuarantine(o, clocks)
	}
	return f
}

// firstProbe probes and examines a node concurrently. If the probe fails, Examine is limited to the probe's timeout.
func (o *Operator) firstProbe(ctx context.Context, n *nodeFacts) {
	examCtx, cancel := context.WithTimeout(ctx, examTimeoutFactor*membership.Timeout(n.member.Node))
	defer cancel()
	var exam sync.WaitGroup
	defer exam.Wait()
	exam.Go(func() {
		n.exam, n.examErr = n.member.Node.Examine(examCtx, protocol.Exam{Keys: o.Keys, BestEffort: o.BestEffort})
	})

	n.first = o.probe(ctx, n.member)
	if n.first.err != nil {
		time.AfterFunc(membership.Timeout(n.member.Node)-n.first.took(), cancel)
		return
	}
	// A second probe does not include the dial, so it reads the clock more precisely.
	if again := o.probe(ctx, n.member); again.err == nil {
		n.first = again
	}
}

// probe sends the node a hello that changes nothing, and times it.
func (o *Operator) probe(ctx context.Context, m *membership.Member) probe {
	l := probe{wall: o.Wall(), sent: o.Clock.Now()}
	l.reply, l.err = m.SayHello(ctx, o.NewHello(protocol.IntentReadOnly))
	l.received = o.Clock.Now()
	return l
}

// predictQuarantine fills in why and for how long the node will not vote, if it is in quarantine.
func (n *nodeFacts) predictQuarantine(o *Operator, clocks client.Stamp) {
	if n.last.err == nil && n.last.reply.Standing == protocol.StandingQuarantined {
		now := o.Clock.Awake()
		q := o.PredictQuarantine(n.last.reply, clocks, now)
		n.quarantined = o.WhyQuarantined(q, now)
		n.left = q.Left(now)
		n.blank = q.Blank
		n.fenced = q.Fenced
	}
}

// findWithoutTTL looks for names with a key that never expires.
func (f *facts) findWithoutTTL(ctx context.Context) {
	var sample []backend.Status
	sample, f.listed = f.sampleLeases(ctx)
	for _, s := range sample {
		if s.NoTTL {
			f.withoutTTL = append(f.withoutTTL, s.Name)
		}
	}
}

// answered reports whether the node has answered the last hello.
func (n *nodeFacts) answered() bool { return n.last.err == nil }

// refusedFor returns the error of the last hello if that has failed for this reason, and otherwise
// nil.
func (n *nodeFacts) refusedFor(reason backend.UnfitReason) *backend.UnfitError {
	if e, ok := errors.AsType[*backend.UnfitError](membership.AsRefusal(n.last.err)); ok && e.Reason == reason {
		return e
	}
	return nil
}

// isWrongKind reports whether the server answers, but is unsuitable regardless of the user's permissions.
func (n *nodeFacts) isWrongKind() bool {
	reasons := []backend.UnfitReason{backend.UnfitMode, backend.UnfitInfo, backend.UnfitVersion, backend.UnfitReplica}
	return slices.ContainsFunc(reasons, func(reason backend.UnfitReason) bool { return n.refusedFor(reason) != nil })
}

// keys returns the client's keys on this node. In a cluster they have the node's hash tag.
func (n *nodeFacts) keys(f *facts) protocol.Keyspace {
	k := f.Keys
	k.Tag = n.last.reply.Tag
	return k
}

// version returns the server's version, or the empty string if that is unknown.
func (n *nodeFacts) version() string {
	if n.answered() {
		return n.last.reply.Version
	}
	return n.exam.Info["redis_version"]
}

// isMaster reports whether the node has answered as a master. A replica shows its master's data.
func (n *nodeFacts) isMaster() bool { return n.answered() && n.last.reply.Role == "master" }

// fastestProbe returns the probe with the shorter round trip. It prefers a probe that was answered.
func (n *nodeFacts) fastestProbe() *probe {
	if n.first.err != nil {
		return &n.last
	}
	if n.last.err != nil || n.first.took() < n.last.took() {
		return &n.first
	}
	return &n.last
}

// took is how long the node takes to answer.
func (n *nodeFacts) took() time.Duration { return n.fastestProbe().took() }

// hasSeveralServers reports whether the node's address leads to several servers.
func (n *nodeFacts) hasSeveralServers() bool {
	c, ok := errors.AsType[*protocol.CallError](n.last.err)
	foundByHello := ok && c.Several
	return foundByHello || n.exam.Several
}

// standing returns the Standing of the last hello. It is empty if that says nothing about the node:
// there was no answer, the node is a replica, or another program has written its guard.
func (n *nodeFacts) standing() protocol.Standing {
	if !n.isMaster() || isForeignGuard(n.last.reply.Guard) {
		return ""
	}
	return n.last.reply.Standing
}

// quarantineTime returns how long a node is quarantined if it may have forgotten leases.
func (f *facts) quarantineTime(n *nodeFacts, maxTTLKnown bool) time.Duration {
	return f.QuarantineTimeOf(n.last.reply.Placement, n.exam.ClusterTimeout, maxTTLKnown)
}
