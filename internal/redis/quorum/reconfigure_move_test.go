package quorum

import (
	"errors"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/testaid"
)

// shortConfig returns a configuration with a short quarantine and this cluster name, which may be empty.
func shortConfig(cluster string) Config { return Config{MaxTTL: 2 * time.Second, Cluster: cluster} }

// inUse is the state that a reconfiguration must respect: a lease on "x" and a minimum hold on "nightly".
type inUse struct {
	*holder
	keptUntil time.Time
}

// use initialises the nodes, and stores a lease and a minimum hold on them. Their tokens are ahead of every clock,
// so that later ones are larger only if the floor is carried over.
func (c *letteredCluster) use(names string, cfg Config) inUse {
	c.openAndInit(names, cfg).Close(c.t.Context())
	for _, name := range strings.Split(names, "") {
		guard, _ := protocol.ParseGuard(c.guards()[name])
		guard.Floor = uint64(time.Now().Add(time.Hour).UnixMicro())
		c.at[name].Set("redlock:node", guard.String(), 0)
	}
	b := c.open(names, cfg)
	keepFor(c.t, b, "nightly", time.Hour)
	return inUse{c.hold(b, "x", cfg.MaxTTL), time.Now().Add(time.Hour)}
}

// wantCarriedOver checks that b gets "x" only after its holder and with a larger token, and that the minimum hold
// has survived.
func (c *letteredCluster) wantCarriedOver(b *Backend, u inUse) {
	c.t.Helper()
	l := c.acquire(b, "x")
	if time.Until(u.Deadline()) > 0 && len(u.lost) == 0 {
		c.t.Error("two holders")
	}
	if l.Token() <= u.Token() {
		c.t.Errorf("got token %d, want more than %d", l.Token(), u.Token())
	}
	wantKept(c.t, b, "nightly", u.keptUntil)
}

// wantRefusal checks that a change fails with this error and text, and touches no node.
func (c *letteredCluster) wantRefusal(b *Backend, old []Node, want error, says string) {
	c.t.Helper()
	before := c.guards()
	if _, err := b.Reconfigure(c.t.Context(), old); !errors.Is(err, want) || !strings.Contains(err.Error(), says) {
		c.t.Errorf("got %v, want %v and %q", err, want, says)
	}
	if after := c.guards(); !maps.Equal(after, before) {
		c.t.Errorf("guards = %v, want them unchanged as %v", after, before)
	}
}

// tryOut initialises the nodes with the first configuration, and changes it to each of the others.
func (c *letteredCluster) tryOut(names string, configs ...Config) {
	c.openAndInit(names, configs[0])
	for _, cfg := range configs[1:] {
		c.reconfigure(c.open(names, cfg), "")
	}
	c.acquireAndRelease(c.open(names, configs[len(configs)-1]), "trial")
}

func (c *letteredCluster) setDown(names string, down bool) {
	for _, name := range strings.Split(names, "") {
		c.at[name].Down(down)
	}
}

// runOnLetteredCluster runs a subtest in a bubble, on blank nodes.
func runOnLetteredCluster(t *testing.T, name string, test func(c *letteredCluster)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(newLetteredCluster(t)) })
	})
}

const leaveItOut = "leave it out of --old"

func TestAMoveToNodesThatWereTriedOut(t *testing.T) {
	for name, trial := range map[string][]Config{
		"same epoch":                   {shortConfig("one")},
		"same epoch, final settings":   {shortConfig("")},
		"higher epoch":                 {shortConfig("one"), shortConfig("two")},
		"higher epoch, final settings": {shortConfig("one"), shortConfig("")},
	} {
		runOnLetteredCluster(t, name, func(c *letteredCluster) {
			c.tryOut("def", trial...)
			u, after := c.use("abc", shortConfig("")), c.open("def", shortConfig(""))
			c.wantRefusal(after, c.nodes("a"), lockerr.ErrNoQuorum, "1 of 3 nodes")
			c.setDown("bc", true)
			c.wantRefusal(after, c.nodes("abc"), lockerr.ErrNoQuorum, "1 of 3 nodes")
			c.wantRefusal(after, c.nodes("bc"), lockerr.ErrNoQuorum, leaveItOut)
			c.setDown("bc", false)
			c.reconfigure(after, "abc")
			c.wantCarriedOver(after, u)
			c.wantRefusal(after, c.nodes("abc"), lockerr.ErrBadOption, "nothing to change")
		})
	}
	runOnLetteredCluster(t, "one old node stays", func(c *letteredCluster) {
		c.tryOut("de", shortConfig("one"), shortConfig("two"))
		u, after := c.use("abc", shortConfig("")), c.open("ade", shortConfig(""))
		c.wantRefusal(after, nil, lockerr.ErrNoQuorum, "found on a)")
		c.reconfigure(after, "bc")
		c.wantCarriedOver(after, u)
	})
}

func TestAnOldNodeThatDoesNotAnswer(t *testing.T) {
	runOnLetteredCluster(t, "is outvoted, and fenced when it returns", func(c *letteredCluster) {
		u, after := c.use("abc", shortConfig("")), c.open("abd", shortConfig(""))
		var log testaid.Buffer
		after.roster.Logger = slog.New(slog.NewTextHandler(&log, nil))
		c.setDown("cg", true)
		c.wantRefusal(after, c.nodes("g"), lockerr.ErrNoQuorum, leaveItOut)
		c.reconfigure(after, "c")
		c.wantCarriedOver(after, u)
		c.wantRefusal(after, c.nodes("c"), lockerr.ErrBadOption, "nothing to change")
		if strings.Count(log.String(), `keep it switched off" node=c`) != 2 {
			c.t.Errorf("the log says %q, want two warnings to keep node c switched off", log.String())
		}
		c.setDown("c", false)
		if states, err := after.Reconfigure(c.t.Context(), c.nodes("c")); err != nil || states[3].Standing != "fenced" {
			c.t.Errorf("Reconfigure returned %v and %+v, want node c to be fenced", err, states)
		}
	})
	runOnLetteredCluster(t, "cannot be tied to a cluster name", func(c *letteredCluster) {
		u, after := c.use("abc", shortConfig("one")), c.open("abd", shortConfig("two"))
		c.setDown("c", true)
		c.wantRefusal(after, c.nodes("c"), lockerr.ErrNoQuorum, leaveItOut)
		c.reconfigure(after, "")
		c.wantCarriedOver(after, u)
	})
	runOnLetteredCluster(t, "is not mistaken for the slot of another Cluster", func(c *letteredCluster) {
		slots := func(names string) []Node {
			nodes := c.nodes(names)
			for i, n := range nodes {
				inCluster := alter(func(r *protocol.HelloReply) { r.Placement, r.Mode = protocol.InCluster, "cluster" })
				nodes[i] = n.(*memnode.Client).Named("xyz"[i:i+1]).On(memnode.Hello, inCluster)
			}
			return nodes
		}
		for _, names := range []string{"abc", "def"} {
			c.openNodes(slots(names), shortConfig("")).Init(c.t.Context(), backend.InitOptions{Force: true})
		}
		after := c.openNodes(slots("def"), shortConfig("new"))
		c.setDown("abc", true)
		c.wantRefusal(after, slots("abc"), lockerr.ErrNoQuorum, leaveItOut)
		c.setDown("a", false)
		c.wantRefusal(after, slots("abc"), lockerr.ErrNoQuorum, "4 of 6 nodes")
		c.setDown("b", false)
		if _, err := after.Reconfigure(c.t.Context(), slots("abc")); err != nil {
			c.t.Error(err)
		}
	})
}

func TestReplacingANodeNeedsANewClusterName(t *testing.T) {
	for name, prepare := range map[string]func(*letteredCluster){
		"alive":                func(*letteredCluster) {},
		"dead":                 func(c *letteredCluster) { c.setDown("c", true) },
		"empty":                func(c *letteredCluster) { c.at["c"].Wipe() },
		"successor has joined": func(c *letteredCluster) { c.useFor(c.open("abd", shortConfig("one")), 10*time.Second) },
	} {
		runOnLetteredCluster(t, name, func(c *letteredCluster) {
			u, after := c.use("abc", shortConfig("one")), c.open("abd", shortConfig("two"))
			prepare(c)
			c.wantRefusal(c.open("abd", shortConfig("one")), c.nodes("c"), lockerr.ErrBadOption, "a new name with --cluster")
			c.setDown("c", false)
			c.reconfigure(after, "c")
			c.wantCarriedOver(after, u)
		})
	}
}

// The cluster name is changed and changed back within one TTL, so the fenced nodes show the holder's own settings.
func TestFencedNodesExtendNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		u, after := c.use("abc", shortConfig("one")), c.open("def", shortConfig("one"))
		c.reconfigure(c.open("abc", shortConfig("two")), "")
		c.reconfigure(after, "abc")
		c.wantCarriedOver(after, u)
	})
}

// An operator who followed any other advice would get two holders, or unknowingly lose the latest tokens.
func TestTheAdviceOfARefusedMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		c.openAndInit("abc", shortConfig(""))
		after := c.open("def", shortConfig(""))
		c.wantRefusal(after, nil, lockerr.ErrBadOption, "name the old servers with --old")
		c.setDown("abc", true)
		c.wantRefusal(after, c.nodes("abc"), lockerr.ErrNoQuorum, "wait for the old max-ttl")
		c.setDown("bc", false)
		c.at["c"].Restart(true)
		if _, err := after.Reconfigure(t.Context(), c.nodes("abc")); err == nil || strings.Contains(err.Error(), "delete") {
			t.Errorf("got %v, want an error that does not suggest deleting the only record of the tokens", err)
		}
	})
}

// The new servers were replicas of the old ones, or were started from their files.
func TestAMoveToCopiesOfTheOldNodes(t *testing.T) {
	for from, to := range map[string]string{"a": "d", "abc": "def"} {
		runOnLetteredCluster(t, from, func(c *letteredCluster) {
			u := c.use(from, shortConfig(""))
			for i := range from {
				c.at[to[i:i+1]].Set("redlock:node", c.guards()[from[i:i+1]], 0)
			}
			after := c.open(to, shortConfig(""))
			c.wantRefusal(after, nil, lockerr.ErrNoQuorum, "know the latest tokens")
			c.reconfigure(after, from)
			c.wantCarriedOver(after, u)
		})
	}
}

func TestReconfigureNamesTheRemedyIfTheOldServerHasRestartedEmpty(t *testing.T) {
	runOnLetteredCluster(t, "one server", func(c *letteredCluster) {
		c.noticedLoss("a", Config{})
		c.wantRefusal(c.open("b", Config{}), c.nodes("a"), lockerr.ErrBadOption, "run init on them with the old settings")
	})
}
