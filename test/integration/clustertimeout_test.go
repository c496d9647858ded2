package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
)

func TestClusterNodeTimeout(t *testing.T) {
	t.Parallel()
	c := startCluster(t, redisserver.ClusterOptions{Shards: 1, Replicas: 1, NodeTimeout: time.Hour})
	master := c.master(t, struckSlot)
	replicas, err := c.Replicas(clusterContext(t), master)
	fixture.Must(t, err)
	askMember(t, replicas[0], "CONFIG", "SET", "cluster-node-timeout", "60000")
	for name, tt := range map[string]struct {
		url, namespace string
		// quarantine is one and a half timeouts and a max-ttl.
		quarantine time.Duration
		findings   []string
	}{
		"IsRead": {c.URL(), "read", 90*time.Minute + 2*time.Second, []string{
			"warning failover: cluster-node-timeout is 1h0m0s, but 1m0s on its replica " + replicas[0].Addr(), "ok identity",
		}},
		"IsAssumed": {c.asReleasedUser(t), "redlock", 24500 * time.Millisecond, []string{
			"hint failover: cluster-node-timeout cannot be read", "hint identity: CLUSTER SLOTS is refused",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := shortOptions()
			o.Namespace = tt.namespace
			lk := open(t, []string{tt.url}, o)
			_, _ = examine(t, lk, func(findings []redlock.Finding) error {
				var text string
				for _, f := range findings {
					text += fmt.Sprintf("%s %s: %s\n", f.Severity, f.Check, f.Text)
				}
				for _, want := range tt.findings {
					if !strings.Contains(text, want) {
						return fmt.Errorf("doctor does not find %q", want)
					}
				}
				return nil
			})

			began := time.Now()
			askMember(t, master, "DEL", tt.namespace+":"+slotTags[struckSlot]+":node")
			var state redlock.NodeState
			await.True(t, patience, "the slot is in quarantine", func() bool {
				warmUp(t, lk)
				state = lk.Nodes(t.Context())[0]
				return state.Standing == "quarantined"
			})
			if length := state.Left + time.Since(began); length < tt.quarantine {
				t.Errorf("the quarantine lasts %v, want %v at least", length, tt.quarantine)
			}
		})
	}
}
