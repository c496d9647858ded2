package admin

import (
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

const (
	// clockSpan is how long the nodes' clocks are watched.
	clockSpan = time.Second
	// examTimeout bounds the exam of a node that greets. It takes three times the round trips of a hello.
	examTimeout = 3 * membership.RequestTimeout
)

// facts are all that the checks know. They are gathered in one place, and nothing
// is asked after that.
type facts struct {
	*Operator // for its settings, and what it makes of a hello; the checks ask nothing of it
	nodes     []*nodeFacts
	// withoutTTL are the names with a key that never expires, as far as they could be
	// listed.
	withoutTTL []string
	listError  error
}

// nodeFacts is what is known of one node.
type nodeFacts struct {
	member *membership.Member
	name   string
	// first and last are hellos, at least clockSpan apart.
	first, last look
	exam        protocol.ExamReply
	examErr     error
	// quarantined is why the node does not vote, if it is in quarantine, and left for
	// how long. blank tells that it has no configuration, fenced that no time ends it.
	quarantined   error
	left          time.Duration
	blank, fenced bool
}

// look is a hello that changes nothing, and when it was on its way.
type look struct {
	reply          protocol.HelloReply
	err            error
	sent, received monotime.Instant
	wall           time.Time // at sent
}

func (l *look) took() time.Duration { return l.received.Sub(l.sent) }

// gather asks the nodes all that the checks need to know.
func (o *Operator) gather(ctx context.Context) *facts {
	f := &facts{Operator: o}
	var wg sync.WaitGroup
	for _, m := range o.Members {
		n := &nodeFacts{member: m, name: m.Node.Name()}
		f.nodes = append(f.nodes, n)
		wg.Go(func() { o.firstLook(ctx, n) })
	}
	wg.Go(func() { f.withoutTTL, f.listError = o.listWithoutTTL(ctx) })
	wg.Wait()
	select {
	case <-time.After(clockSpan):
	case <-ctx.Done():
	}
	wait.Each(f.nodes, func(n *nodeFacts) { n.last = o.look(ctx, n.member) })
	for _, n := range f.nodes {
		if n.answered() {
			n.member.RecordConf(n.last.reply)
		}
	}
	clocks := membership.StampOf(collect(f.nodes, func(n *nodeFacts) protocol.HelloReply { return n.last.reply }), o.Wall())
	for _, n := range f.nodes { // only now it is known which configuration is in force
		n.predictQuarantine(o, clocks)
	}
	return f
}

// firstLook takes the first look at a node, and examines it meanwhile. A node that does not answer the
// look gets no more time for the exam.
func (o *Operator) firstLook(ctx context.Context, n *nodeFacts) {
	examCtx, cancel := context.WithTimeout(ctx, examTimeout)
	defer cancel()
	var exam sync.WaitGroup
	defer exam.Wait()
	exam.Go(func() {
		n.exam, n.examErr = n.member.Node.Examine(examCtx, protocol.Exam{Keys: o.Keys, BestEffort: o.BestEffort})
	})

	n.first = o.look(ctx, n.member)
	if n.first.err != nil {
		time.AfterFunc(membership.RequestTimeout-n.first.took(), cancel)
		return
	}
	// Once connected, it is surer when the clock was read.
	if again := o.look(ctx, n.member); again.err == nil {
		n.first = again
	}
}

// look greets the node without changing anything.
func (o *Operator) look(ctx context.Context, m *membership.Member) look {
	l := look{wall: o.Wall(), sent: o.Clock.Now()}
	l.reply, l.err = wait.Within(ctx, membership.RequestTimeout, m.Node.Hello, o.NewHello(protocol.Look))
	l.received = o.Clock.Now()
	return l
}

// predictQuarantine works out how long the node will not vote.
func (n *nodeFacts) predictQuarantine(o *Operator, clocks client.Stamp) {
	if n.last.err == nil && n.last.reply.Standing == protocol.StandingQuarantined {
		now := o.Clock.Awake()
		q := o.PredictQuarantine(n.last.reply, clocks, now)
		n.quarantined, n.left = o.WhyQuarantined(q, now), q.Left(now)
		n.blank, n.fenced = q.Blank, q.Fenced
	}
}

// listWithoutTTL returns the names with a key that never expires.
func (o *Operator) listWithoutTTL(ctx context.Context) ([]string, error) {
	list, err := o.List(ctx, "")
	var names []string
	for _, s := range list {
		if s.NoTTL {
			names = append(names, s.Name)
		}
	}
	return names, err
}

// answered tells whether the node says who it is.
func (n *nodeFacts) answered() bool { return n.last.err == nil }

// refusedFor returns why the node did not answer the hello, if it is that reason.
func (n *nodeFacts) refusedFor(reason backend.UnfitReason) *backend.UnfitError {
	if e, ok := errors.AsType[*backend.UnfitError](membership.AsRefusal(n.last.err)); ok && e.Reason == reason {
		return e
	}
	return nil
}

// keys are the client's, as they lie on the node.
func (n *nodeFacts) keys(f *facts) protocol.Keyspace {
	k := f.Keys
	k.Tag = n.last.reply.Tag
	return k
}

// version is the server's, empty if unknown.
func (n *nodeFacts) version() string {
	if n.answered() {
		return n.last.reply.Version
	}
	return n.exam.Info["redis_version"]
}

// isMaster tells that what the node says of itself is its own.
func (n *nodeFacts) isMaster() bool { return n.answered() && n.last.reply.Role == "master" }

// nearest is the look of the shorter round trip.
func (n *nodeFacts) nearest() *look {
	if n.first.err == nil && (n.last.err != nil || n.first.took() < n.last.took()) {
		return &n.first
	}
	return &n.last
}

// took is how long the node takes to answer.
func (n *nodeFacts) took() time.Duration { return n.nearest().took() }

// isSeveral tells that the node's address leads to several servers.
func (n *nodeFacts) isSeveral() bool {
	var c *protocol.CallError
	return n.exam.Several || errors.As(n.last.err, &c) && c.Several
}

// standing is how the node stands to our configuration, if that can be told.
func (n *nodeFacts) standing() protocol.Standing {
	if !n.isMaster() || isForeignGuard(n.last.reply.Guard) {
		return ""
	}
	return n.last.reply.Standing
}
