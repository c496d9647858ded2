package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// letteredCluster is a set of nodes named by letters, for tests that change the configuration.
type letteredCluster struct {
	t  *testing.T
	at map[string]*memnode.Node
}

func newLetteredCluster(t *testing.T) *letteredCluster {
	c := &letteredCluster{t: t, at: make(map[string]*memnode.Node)}
	for _, name := range strings.Split("abcdefg", "") {
		c.at[name] = memnode.New(name)
	}
	return c
}

// nodes connects to the nodes that are named by one letter each.
func (c *letteredCluster) nodes(names string) []Node {
	var nodes []Node
	for _, name := range strings.Split(names, "") {
		nodes = append(nodes, c.at[name].Client())
	}
	return nodes
}

// open returns a client of the nodes named.
func (c *letteredCluster) open(names string, cfg Config) *Backend {
	c.t.Helper()
	return c.openNodes(c.nodes(names), cfg)
}

func (c *letteredCluster) openNodes(nodes []Node, cfg Config) *Backend {
	c.t.Helper()
	cfg.Logger = slog.New(slog.DiscardHandler)
	b, err := New(nodes, &cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { b.Close(context.Background()) })
	return b
}

// openWithClockBehind returns a client whose wall clock is behind: its tokens grow only because
// the nodes continue from their counters.
func (c *letteredCluster) openWithClockBehind(names string, cfg Config) *Backend {
	c.t.Helper()
	b := c.open(names, cfg)
	b.wall = func() time.Time { return time.Now().Add(-time.Hour) }
	return b
}

// reconfigure calls Reconfigure, and fails the test on an error.
func (c *letteredCluster) reconfigure(b *Backend, old string) {
	c.t.Helper()
	var nodes []Node
	if old != "" {
		nodes = c.nodes(old)
	}
	if states, err := b.Reconfigure(c.t.Context(), nodes); err != nil {
		c.t.Fatalf("Reconfigure returned %v, want no error; the nodes:\n%+v", err, states)
	}
}

// holder is a lease that is renewed for as long as possible.
type holder struct {
	contract.Lease
	lost chan error
	end  time.Time // when it was lost
}

func (c *letteredCluster) hold(b *Backend, name string, ttl time.Duration) *holder {
	c.t.Helper()
	h := &holder{lost: make(chan error, 1)}
	l, err := b.Acquire(c.t.Context(), contract.Request{Name: name, TTL: ttl, Lost: func(err error) {
		h.end = time.Now()
		h.lost <- err
		go func() { _ = h.Release(c.t.Context()) }() // or a client whose clock is behind would wait for another TTL
	}})
	if err != nil {
		c.t.Fatal(err)
	}
	h.Lease = l
	return h
}

// acquire waits for the lock, for as long as a quarantine may last.
func (c *letteredCluster) acquire(b *Backend, name string) contract.Lease {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Minute)
	defer cancel()
	for {
		l, err := b.Acquire(ctx, contract.Request{Name: name, TTL: time.Second})
		if err == nil {
			return l
		}
		if ctx.Err() != nil {
			c.t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond) // Acquire fails immediately on a mismatch
	}
}

// shortMaxTTL is the largest MaxTTL in changes. A larger value would only add more polls to each quarantine.
const shortMaxTTL = 5 * time.Second

// changes lists the reconfigurations that an operator may make.
var changes = []struct {
	name     string
	old, new string // the node lists, with one letter for each node
	dead     string // an old node that is down
	from, to Config
	differs  string // how the mismatch error describes the difference
}{
	{"longer max TTL", "abc", "abc", "", Config{MaxTTL: 2 * time.Second}, Config{MaxTTL: shortMaxTTL},
		"epoch: 1 here, 2 on the node, max TTL in ms: 2000 here, 5000 on the node"},
	{"shorter max TTL", "abc", "abc", "", Config{MaxTTL: shortMaxTTL}, Config{MaxTTL: 2 * time.Second},
		"epoch: 1 here, 2 on the node, max TTL in ms: 5000 here, 2000 on the node"},
	{"quorum", "abcde", "abcde", "", Config{MaxTTL: shortMaxTTL}, Config{MaxTTL: shortMaxTTL, Quorum: 4},
		"epoch: 1 here, 2 on the node, quorum: 3 here, 4 on the node"},
	{"narrower quorum", "abcde", "abcde", "", Config{MaxTTL: shortMaxTTL, Quorum: 4}, Config{MaxTTL: shortMaxTTL},
		"epoch: 1 here, 2 on the node, quorum: 4 here, 3 on the node"},
	{"plain keys", "abc", "abc", "", Config{MaxTTL: shortMaxTTL}, Config{MaxTTL: shortMaxTTL, PlainKeys: true},
		"epoch: 1 here, 2 on the node, plain keys: false here, true on the node"},
	{"three to five", "abc", "abcde", "", Config{MaxTTL: shortMaxTTL}, Config{MaxTTL: shortMaxTTL}, "number of nodes: 3 here, 5 on the node"},
	{"one to three", "a", "abc", "", Config{MaxTTL: shortMaxTTL}, Config{MaxTTL: shortMaxTTL}, "number of nodes: 1 here, 3 on the server"},
	{"five to three", "abcde", "abc", "", Config{MaxTTL: shortMaxTTL}, Config{MaxTTL: shortMaxTTL}, "number of nodes: 5 here, 3 on the node"},
	{"one replaced", "abc", "abd", "c", Config{MaxTTL: shortMaxTTL}, Config{MaxTTL: shortMaxTTL}, "list of nodes: "},
	{"all replaced", "abc", "efg", "", Config{MaxTTL: shortMaxTTL}, Config{MaxTTL: shortMaxTTL}, "list of nodes: "},
}

// eachChange runs test for every entry of changes, each in a subtest that runChange sets up.
func eachChange(t *testing.T, test changeTest) {
	for i, ch := range changes {
		t.Run(ch.name, func(t *testing.T) {
			t.Parallel()
			runChange(t, i, test)
		})
	}
}

// changeTest gets the index of a change, and a client with the configuration from before it.
type changeTest func(t *testing.T, c *letteredCluster, i int, before *Backend)

// runChange runs test in a bubble, on nodes that are ready for changes[i].
func runChange(t *testing.T, i int, test changeTest) {
	synctest.Test(t, func(t *testing.T) {
		ch := changes[i]
		c := newLetteredCluster(t)
		before := c.open(ch.old, ch.from)
		before.Init(t.Context(), backend.InitOptions{Force: true})
		if ch.dead != "" {
			c.at[ch.dead].Down(true)
		}
		test(t, c, i, before)
	})
}

// A holder keeps its lease until its validity ends, and is then told of the loss. No client of the new
// configuration gets the lock earlier, tokens increase, and the old clients are told what has changed.
func TestReconfigureUnderALiveHolder(t *testing.T) {
	eachChange(t, func(t *testing.T, c *letteredCluster, i int, before *Backend) {
		ch := changes[i]
		h := c.hold(before, "x", 2*time.Second)
		time.Sleep(5 * time.Second)
		until := h.Deadline()
		after := c.openWithClockBehind(ch.new, ch.to)
		began := time.Now()
		c.reconfigure(after, ch.old)
		l := c.acquire(after, "x")
		taken := time.Now()
		if err := <-h.lost; !errors.Is(err, lockerr.ErrLost) {
			t.Errorf("the holder got %v, want ErrLost", err)
		}
		if h.end.Before(until) || h.end.After(until.Add(2*time.Second)) || taken.Before(h.end) {
			t.Errorf("lost at %v with the deadline %v, and acquired again at %v; want the loss within 2s after the deadline and before the next lease", h.end, until, taken)
		}
		longest := max(before.cfg.MaxTTL, after.cfg.MaxTTL)
		if waited := taken.Sub(began); waited < longest || waited > longest*3/2+time.Second { // the change's own wait counts
			t.Errorf("acquired after %v, want %v to %v", waited, longest, longest*3/2+time.Second)
		}
		if l.Token() <= h.Token() || l.TokenByClock() {
			t.Errorf("token %d after %d, by clock %v, want a larger token that is not clock-based", l.Token(), h.Token(), l.TokenByClock())
		}
		_, err := before.Acquire(t.Context(), contract.Request{Name: "y", TTL: time.Second})
		if !errors.Is(err, lockerr.ErrMismatch) || !strings.Contains(err.Error(), ch.differs) {
			t.Errorf("an old client gets %v, want %q", err, ch.differs)
		}
		for _, s := range after.Nodes(t.Context()) {
			if s.Standing != "ok" {
				t.Errorf("got %+v, want the standing ok", s)
			}
		}
	})
}

// The pause passes while the clients are being deployed, except with CounterOnly, which trusts no wall clock.
// The nodes are slow, because the time before the last fence must not count.
func TestTheQuarantineAfterReconfigureElapsesUnwatched(t *testing.T) {
	const deploy = 4 * time.Second
	for _, counterOnly := range []bool{false, true} {
		t.Run(fmt.Sprint("CounterOnly ", counterOnly), func(t *testing.T) {
			eachChange(t, func(t *testing.T, c *letteredCluster, i int, _ *Backend) {
				ch := changes[i]
				ch.to.CounterOnly = counterOnly
				nodes := c.nodes(ch.new)
				for i, n := range nodes {
					nodes[i] = n.(*memnode.Client).On(memnode.Configure, func(r memnode.Request) {
						time.Sleep(membership.RequestTimeout * 9 / 10)
						r.Pass()
					})
				}
				operator := c.openNodes(nodes, ch.to)
				c.reconfigure(operator, ch.old)
				_ = operator.Close(t.Context())
				want := client.QuarantineTime(shortMaxTTL, operator.cfg.DriftRate, true)
				time.Sleep(deploy)
				if !counterOnly {
					want -= deploy
				}
				deployed := time.Now()
				c.acquire(c.open(ch.new, ch.to), "x")
				if waited := time.Since(deployed); waited < want || waited > want+time.Second {
					t.Errorf("the first client waited for %v, want %v or up to 1s more", waited, want)
				}
			})
		})
	}
}

// failing wraps nodes so that only a limited number of Configure requests succeed in total. With lost, one
// more is carried out, but its reply is dropped.
type failing struct {
	mu   sync.Mutex // guards left
	left int
	lost bool
}

func (f *failing) configure(r memnode.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch f.left--; {
	case f.left >= 0:
		r.Pass()
	case f.left == -1 && f.lost:
		loseReply(r)
	default:
		r.Answer(nil, errReset)
	}
}

// hasFailed reports whether a request or its answer was lost.
func (f *failing) hasFailed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.left < 0
}

func (f *failing) wrap(nodes []Node) []Node {
	for i, n := range nodes {
		nodes[i] = n.(*memnode.Client).On(memnode.Configure, f.configure)
	}
	return nodes
}

// blankQuarantineWait outlasts the quarantine of blank nodes, which a short MaxTTL does not shorten.
const blankQuarantineWait = time.Minute

func TestBlankNodesVoteAfterTheirQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		b := c.open("abc", Config{MaxTTL: shortMaxTTL})
		c.useFor(b, blankQuarantineWait)
		if s := c.standings(b); s != "ok ok ok" {
			t.Errorf("standings = %q, want ok ok ok", s)
		}
	})
}

// A change that is interrupted after any step never allows two holders, however long the interruption lasts
// and whichever clients try. A second run completes the change.
func TestReconfigureInterruptedAtScale(t *testing.T) {
	stride := 1
	if testing.Short() {
		stride = 4 // the changes start at different offsets, so every step is still covered
	}
	// Losing a reply leaves the nodes in the same state as failing one step later, so a single turn covers all
	// states.
	for turn := range scaled(1, 2) {
		for i, ch := range changes {
			t.Run(fmt.Sprintf("%s, turn %d", ch.name, turn), func(t *testing.T) {
				t.Parallel()
				// Once the change has completed, more steps would only repeat that run.
				for steps, completed := i%stride, false; !completed && steps < maxChangeSteps; steps += stride {
					f := &failing{left: steps, lost: (i+turn)%2 == 0}
					t.Run(fmt.Sprint("after ", steps), func(t *testing.T) {
						runChange(t, i, func(t *testing.T, c *letteredCluster, i int, before *Backend) {
							interrupt(t, c, i, before, f)
							completed = !f.hasFailed()
						})
					})
				}
			})
		}
	}
}

// maxChangeSteps is how many requests the longest of the changes makes: two to each of five nodes.
const maxChangeSteps = 10

func interrupt(t *testing.T, c *letteredCluster, i int, before *Backend, f *failing) {
	ch, left := changes[i], f.left
	h := c.hold(before, "x", 2*time.Second)
	first := c.openNodes(f.wrap(c.nodes(ch.new)), ch.to)
	after := c.openWithClockBehind(ch.new, ch.to)
	// Blank nodes start voting once a client has waited out their quarantine, unless another node in its list shows
	// a different configuration.
	long := 4 * shortMaxTTL
	if !strings.Contains(ch.old, ch.new) {
		long = blankQuarantineWait
	}
	warned := strings.ContainsAny(ch.old, ch.new)
	if warned {
		c.useFor(after, long)
	}
	_, err := first.Reconfigure(t.Context(), f.wrap(c.nodes(ch.old)))
	last := c.wantAtMostOneQuorum(before, c.openWithClockBehind(ch.new, ch.to), h)
	if warned || left >= len(ch.new) {
		c.useFor(after, long)
		last = c.wantAtMostOneQuorum(before, after, h)
	}
	if err != nil {
		_, err = after.Reconfigure(t.Context(), c.nodes(ch.old))
	}
	if err != nil && !errors.Is(err, lockerr.ErrBadOption) { // ErrBadOption means that nothing was left to change
		t.Fatalf("the second Reconfigure failed: %v", err)
	}
	if l := c.acquire(after, "x"); l.Token() <= last || l.TokenByClock() {
		t.Errorf("token %d after %d, by clock %v, want a larger token that is not clock-based", l.Token(), last, l.TokenByClock())
	}
}

// wantAtMostOneQuorum checks that at most the clients of one configuration can take x, and
// none while h has it. It returns the last token.
func (c *letteredCluster) wantAtMostOneQuorum(before, after *Backend, h *holder) fence.Token {
	c.t.Helper()
	last := h.Token()
	request := contract.Request{Name: "x", TTL: 2 * time.Second, MaxAttempts: 1}
	l, err := after.Acquire(c.t.Context(), request)
	if err == nil {
		if len(h.lost) == 0 {
			c.t.Error("two holders")
		}
		if l.Token() <= last {
			c.t.Errorf("got token %d, want more than %d", l.Token(), last)
		}
		last = l.Token()
		l.Release(c.t.Context())
	}
	if again, err := before.Acquire(c.t.Context(), request); err == nil {
		if l != nil {
			c.t.Error("both configurations have a quorum")
		}
		last = again.Token()
		again.Release(c.t.Context())
	}
	return last
}

// settle lets a client try for longer than any quarantine lasts.
func (c *letteredCluster) settle(b *Backend) { c.useFor(b, 2*time.Minute) }

// useFor makes b try to acquire a lock at regular intervals for the duration d.
func (c *letteredCluster) useFor(b *Backend, d time.Duration) {
	for range 12 {
		if l, err := b.Acquire(c.t.Context(), contract.Request{Name: "settle", TTL: time.Second, MaxAttempts: 1}); err == nil {
			l.Release(c.t.Context())
		}
		time.Sleep(d / 12)
	}
}

func TestReconfigureRefusesAServerListedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		before := c.open("abc", Config{})
		before.Init(t.Context(), backend.InitOptions{Force: true})
		_, err := c.openNodes(append(c.nodes("abc"), c.at["a"].Client().Named("second")), Config{}).Reconfigure(t.Context(), nil)
		if u, ok := errors.AsType[*backend.UnfitError](err); !ok || u.Reason != backend.UnfitSameServer {
			t.Errorf("got %v, want UnfitSameServer", err)
		}
		for _, s := range before.Nodes(t.Context()) {
			if s.Standing != "ok" {
				t.Errorf("%s is %s, want ok", s.Node, s.Standing)
			}
		}
	})
}

// Servers that were initialised under other addresses can be used by giving their cluster name, which the error
// suggests. The error omits that advice if a server might not belong to the cluster or another setting differs,
// because two clients could then hold one lock.
func TestServersUnderOtherAddresses(t *testing.T) {
	for name, test := range map[string]struct {
		nodes   string
		declare Config
		use     Config
		before  func(c *letteredCluster)
		want    string // the cluster name that the error suggests
		text    string
	}{
		"the same":            {want: protocol.MembersHash([]string{"a", "b", "c"}), text: "initialised under other addresses"},
		"a name of their own": {declare: Config{Cluster: "prod"}, want: "prod", text: `initialised as cluster "prod"`},
		"another name":        {use: Config{Cluster: "test"}, want: protocol.MembersHash([]string{"a", "b", "c"}), text: "initialised as cluster"},
		"another quorum":      {use: Config{Quorum: 3}, text: "quorum: 3 here, 2 on the node"},
		"one replaced":        {nodes: "abd", text: "list of nodes: "},
		"one down":            {before: func(c *letteredCluster) { c.at["c"].Down(true) }, text: "list of nodes: "},
		"one left behind": {before: func(c *letteredCluster) {
			c.reconfigure(c.open("abd", Config{}), "c")
		}, text: "list of nodes: "},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newLetteredCluster(t)
				c.open("abc", test.declare).Init(t.Context(), backend.InitOptions{Force: true})
				if test.before != nil {
					test.before(c)
				}
				if test.nodes == "" {
					test.nodes = "abc"
				}
				nodes := c.nodes(test.nodes)
				for i, n := range nodes {
					nodes[i] = n.(*memnode.Client).Named("other-" + n.Name())
				}
				request := contract.Request{Name: "x", TTL: time.Second, NoWait: true}
				b := c.openNodes(nodes, test.use)
				_, err := b.Acquire(t.Context(), request)
				m := new(backend.MismatchError)
				if !errors.Is(err, lockerr.ErrMismatch) || !errors.As(err, &m) || m.Cluster != test.want || !strings.Contains(err.Error(), test.text) {
					t.Fatalf("%+v, want cluster %q and %q: %v", m, test.want, test.text, err)
				}
				for _, s := range b.Nodes(t.Context()) {
					if errors.As(s.Err, &m) && m.Cluster != test.want {
						t.Errorf("%s says cluster %q, want %q", s.Node, m.Cluster, test.want)
					}
				}
				if test.want == "" {
					return
				}
				if !strings.Contains(err.Error(), "set Cluster to \""+test.want+"\"") {
					t.Errorf("got %v, want the advice to set Cluster to %q", err, test.want)
				}
				l, err := c.openNodes(nodes, Config{Cluster: test.want}).Acquire(t.Context(), request)
				if err != nil {
					t.Fatal(err)
				}
				_ = l.Release(t.Context())
			})
		})
	}
}
