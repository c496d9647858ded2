package quorum

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
)

// declareFormer gives the named nodes the configuration of b, as protocol 1 stored it.
func (c *cluster) declareFormer(b *Backend, names string) {
	c.t.Helper()
	conf := b.conf
	conf.Protocol = protocol.FormerVersion
	for name := range strings.SplitSeq(names, "") {
		h, err := c.at[name].Hello(c.t.Context(), protocol.Hello{Keys: b.keys, Intent: protocol.Look})
		if err != nil {
			c.t.Fatal(err)
		}
		c.at[name].Set(b.keys.Guard(), h.RunID+"|"+conf.String(), 0)
	}
}

func (c *cluster) wantStandings(b *Backend, want string) {
	c.t.Helper()
	var got []string
	for _, s := range b.Nodes(c.t.Context()) {
		got = append(got, s.Standing)
	}
	if strings.Join(got, " ") != want {
		c.t.Errorf("the nodes are %v, want %s", got, want)
	}
}

// A blank node beside nodes of protocol 1 has lost its data, and is not declared.
func TestInitTakesNothingOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		b := c.open("abc", Config{})
		c.declareFormer(b, "ab")
		for _, force := range []bool{false, true} {
			b.Init(t.Context(), backend.InitOptions{Force: force})
			c.wantStandings(b, "mismatch mismatch quarantined")
		}
		if _, err := b.Acquire(t.Context(), backend.Request{Name: "x", TTL: time.Second}); !errors.Is(err, backend.ErrMismatch) {
			t.Errorf("got %v, want ErrMismatch", err)
		}
		findings, err := b.Doctor(t.Context())
		due := func(f backend.Finding) bool {
			return isFormer(f.Err) && strings.Contains(f.Remedy, "init --reconfigure")
		}
		if !slices.ContainsFunc(findings, due) || errors.Is(err, backend.ErrForeignKey) {
			t.Errorf("%v\n%+v", err, findings)
		}
		c.reconfigure(b, "")
		c.wantStandings(b, "ok ok quarantined")
	})
}

func TestTakeOverWithNodesDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		b := c.open("abc", Config{})
		c.declareFormer(b, "abc")
		c.at["b"].Down(true)
		c.at["c"].Down(true)
		for _, step := range [][2]string{{"b", "mismatch mismatch unreachable"}, {"c", "ok ok mismatch"}} {
			if _, err := b.Reconfigure(t.Context(), nil); !errors.Is(err, backend.ErrNoQuorum) {
				t.Errorf("got %v, want ErrNoQuorum", err)
			}
			c.at[step[0]].Down(false)
			c.wantStandings(b, step[1])
		}
		// The late node is in nobody's way, also if it answers first.
		c.at["a"].Delay(5 * time.Millisecond)
		if _, err := c.open("abc", Config{}).Acquire(t.Context(), backend.Request{Name: "x", TTL: 10 * time.Second, NoWait: true}); err != nil {
			t.Error(err)
		}
		c.reconfigure(b, "")
		c.wantStandings(b, "ok ok ok")
	})
}

func TestTakeOverAndChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		before := c.open("abc", Config{})
		c.declareFormer(before, "abc")
		b := c.open("ade", Config{})
		if err := b.Nodes(t.Context())[0].Err; isFormer(err) || !errors.Is(err, backend.ErrMismatch) {
			t.Errorf("more than the protocol differs: %v", err)
		}
		c.reconfigure(b, "bc")
		c.wantStandings(b, "quarantined quarantined quarantined")
		c.wantStandings(before, "mismatch mismatch mismatch")
		c.take(b, "x").Release(t.Context())
	})
}
