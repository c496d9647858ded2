package quorum

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// Two nodes are blank, and the operator lacks the permission to read the third. If the third is initialised,
// the other two have lost their data, so they must not vote.
func TestInitWhereANodeDoesNotPermitIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		denied := refuse(&protocol.CallError{Denied: true, Err: errors.New("NOPERM eval")})
		b, err := New([]Node{memnode.New("a"), memnode.New("b"), memnode.New("c").Client().On(memnode.Hello, denied)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range b.Init(t.Context(), backend.InitOptions{}) {
			if s.Err == nil {
				t.Errorf("%s votes, want an error from Init", s.Node)
			}
		}
		_ = b.Close(t.Context())
	})
}

// One node has lost its data and another hangs, so each pass over the nodes costs a timeout.
func TestInitBesideANodeThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		ms[1].Wipe()
		ms[2].Freeze()
		began := time.Now()
		states := b.Init(t.Context(), backend.InitOptions{})
		if took := time.Since(began); took > b.cfg.ConnectWait+3*requestTimeout {
			t.Errorf("Init took %v, want at most ConnectWait and three timeouts of %v each", took, requestTimeout)
		}
		if states[1].Standing != standingQuarantined || states[2].Standing != standingUnreachable {
			t.Errorf("got %+v, want one quarantined and one unreachable node", states[1:])
		}
		ms[2].Thaw()
		_ = b.Close(t.Context())
	})
}

func open(t *testing.T, nodes ...Node) *Backend {
	t.Helper()
	b, err := New(nodes, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close(context.Background()) })
	return b
}

func mustInit(t *testing.T, b *Backend) {
	t.Helper()
	for _, s := range b.Init(t.Context(), backend.InitOptions{}) {
		if s.Err != nil {
			t.Errorf("Init of %s failed with %v, want no error", s.Node, s.Err)
		}
	}
}

// declareV1 gives the named nodes the configuration of b, as protocol 1 stored it.
func (c *letteredCluster) declareV1(b *Backend, names string) {
	c.t.Helper()
	conf := b.roster.Conf
	conf.Protocol = protocol.Version1
	for name := range strings.SplitSeq(names, "") {
		h, err := c.at[name].Hello(c.t.Context(), protocol.Hello{Keys: b.keys, Intent: protocol.IntentReadOnly})
		if err != nil {
			c.t.Fatal(err)
		}
		c.at[name].Set(b.keys.Guard(), h.RunID+"|"+conf.String(), 0)
	}
}

func (c *letteredCluster) wantStandings(b *Backend, want string) {
	c.t.Helper()
	var got []string
	for _, s := range b.Nodes(c.t.Context()) {
		got = append(got, s.Standing)
	}
	if strings.Join(got, " ") != want {
		c.t.Errorf("the nodes are %v, want %s", got, want)
	}
}

// A blank node beside nodes of protocol 1 has lost its data, so Init must not initialise it.
func TestInitDoesNotUpgradeProtocol1Nodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		b := c.open("abc", Config{})
		c.declareV1(b, "ab")
		for _, force := range []bool{false, true} {
			b.Init(t.Context(), backend.InitOptions{Force: force})
			c.wantStandings(b, "mismatch mismatch quarantined")
		}
		if _, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second}); !errors.Is(err, lockerr.ErrMismatch) {
			t.Errorf("got %v, want ErrMismatch", err)
		}
		findings, err := b.Doctor(t.Context())
		due := func(f backend.Finding) bool {
			return membership.NeedsUpgrade(f.Err) && strings.Contains(f.Remedy, "init --reconfigure")
		}
		if !slices.ContainsFunc(findings, due) || errors.Is(err, lockerr.ErrForeignKey) {
			t.Errorf("Doctor returned %v and %+v, want the advice to run init --reconfigure and no ErrForeignKey", err, findings)
		}
		c.reconfigure(b, "")
		c.wantStandings(b, "ok ok quarantined")
	})
}

func TestUpgradeWithNodesDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		b := c.open("abc", Config{})
		c.declareV1(b, "abc")
		c.at["b"].Down(true)
		c.at["c"].Down(true)
		for _, step := range [][2]string{{"b", "mismatch mismatch unreachable"}, {"c", "ok ok mismatch"}} {
			if _, err := b.Reconfigure(t.Context(), nil); !errors.Is(err, lockerr.ErrNoQuorum) {
				t.Errorf("got %v, want ErrNoQuorum", err)
			}
			c.at[step[0]].Down(false)
			c.wantStandings(b, step[1])
		}
		// The node that missed the upgrade blocks no client, even if it answers first.
		c.at["a"].Delay(5 * time.Millisecond)
		if _, err := c.open("abc", Config{}).Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, NoWait: true}); err != nil {
			t.Error(err)
		}
		c.reconfigure(b, "")
		c.wantStandings(b, "ok ok ok")
	})
}

func TestUpgradeAndChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		before := c.open("abc", Config{})
		c.declareV1(before, "abc")
		b := c.open("ade", Config{})
		if err := b.Nodes(t.Context())[0].Err; membership.NeedsUpgrade(err) || !errors.Is(err, lockerr.ErrMismatch) {
			t.Errorf("got %v, want a plain ErrMismatch because more than the protocol version differs", err)
		}
		c.reconfigure(b, "bc")
		c.wantStandings(b, "quarantined quarantined quarantined")
		c.wantStandings(before, "mismatch mismatch mismatch")
		c.acquire(b, "x").Release(t.Context())
	})
}
