package quorum

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
)

// alias is a node under another address.
type alias struct{ Node }

func (a alias) Name() string { return "other-" + a.Node.Name() }

// Servers that were declared under other addresses are had with the name that their cluster
// has, and the error says it. It does not where a server is not one of them, or may not be,
// nor where something else differs: two clients could then hold one name.
func TestServersUnderOtherAddresses(t *testing.T) {
	for name, test := range map[string]struct {
		nodes   string
		declare Config
		use     Config
		before  func(c *cluster)
		want    string // of the cluster
		text    string
	}{
		"the same":            {want: protocol.MembersHash([]string{"a", "b", "c"}), text: "declared under other addresses"},
		"a name of their own": {declare: Config{Cluster: "prod"}, want: "prod", text: `declared as cluster "prod"`},
		"another name":        {use: Config{Cluster: "test"}, want: protocol.MembersHash([]string{"a", "b", "c"}), text: "declared as cluster"},
		"another quorum":      {use: Config{Quorum: 3}, text: "quorum: 3 here, 2 on the node"},
		"one replaced":        {nodes: "abd", text: "list of nodes: "},
		"one down":            {before: func(c *cluster) { c.at["c"].Down(true) }, text: "list of nodes: "},
		"one left behind": {before: func(c *cluster) {
			c.reconfigure(c.open("abd", Config{}), "c")
		}, text: "list of nodes: "},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.open("abc", test.declare).Init(t.Context(), backend.InitOptions{})
				if test.before != nil {
					test.before(c)
				}
				if test.nodes == "" {
					test.nodes = "abc"
				}
				nodes := c.nodes(test.nodes)
				for i, n := range nodes {
					nodes[i] = alias{n}
				}
				request := backend.Request{Name: "x", TTL: time.Second, NoWait: true}
				b := c.over(nodes, test.use)
				_, err := b.Acquire(t.Context(), request)
				m := new(backend.MismatchError)
				if !errors.Is(err, backend.ErrMismatch) || !errors.As(err, &m) || m.Cluster != test.want || !strings.Contains(err.Error(), test.text) {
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
					t.Errorf("%v", err)
				}
				l, err := c.over(nodes, Config{Cluster: test.want}).Acquire(t.Context(), request)
				if err != nil {
					t.Fatal(err)
				}
				_ = l.Release(t.Context())
			})
		})
	}
}
