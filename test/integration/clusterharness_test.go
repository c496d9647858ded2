package integration

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
)

// slotTags are the default slots, and the hash tags in their keys.
var slotTags = map[int]string{1000: "{18679}", 8500: "{543}", 15500: "{25869}"}

// calmTimeout is the default of cluster-node-timeout. A busy machine causes no failover with it.
const calmTimeout = 15 * time.Second

// realCluster is a Redis Cluster. Tests that share one each have a namespace.
type realCluster struct{ *redisserver.Cluster }

// startCluster starts a cluster that lasts until the subtests have ended, too.
func startCluster(t *testing.T, o redisserver.ClusterOptions) realCluster {
	t.Helper()
	return realCluster{fixture.StartCluster(t, o).Cluster}
}

// clusterContext bounds the wait for members to agree.
func clusterContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	t.Cleanup(cancel)
	return ctx
}

func (c realCluster) urls() []string { return []string{c.URL()} }

// seededBy returns the URL of a cluster that lists only some members.
func seededBy(members ...*redisserver.Server) []string {
	var addresses []string
	for _, s := range members {
		addresses = append(addresses, s.Addr())
	}
	return []string{"redis+cluster://" + strings.Join(addresses, ",")}
}

func (c realCluster) master(t *testing.T, slot int) *redisserver.Server {
	t.Helper()
	s, err := c.Master(clusterContext(t), slot)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// askMember sends a command that must succeed.
func askMember(t *testing.T, s *redisserver.Server, command ...string) any {
	t.Helper()
	reply, err := s.Do(clusterContext(t), command...)
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

// asReleasedUser makes the user of docs/operations.md, and returns the URL for it.
func (c realCluster) asReleasedUser(t *testing.T) string {
	t.Helper()
	for _, s := range c.Servers() {
		askMember(t, s, strings.Fields(releasedUser)...)
	}
	return strings.Replace(c.URL(), "//", "//redlock:PASSWORD@", 1)
}

// conforms runs the conformance suite in a namespace.
func (c realCluster) conforms(t *testing.T, url, namespace string, o redisnode.Options) {
	open := func(t *testing.T) engine.Backend {
		slots, err := redisnode.Open(url, &o)
		if err != nil {
			t.Fatal(err)
		}
		config := &quorum.Config{Namespace: namespace, BestEffort: o.BestEffort, Logger: quiet, NodeTimeout: answerTime}
		b, err := quorum.New([]quorum.Node{slots[0], slots[1], slots[2]}, config)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	if !o.BestEffort {
		declareFor(t, open)
	}
	// On a busy machine the handshakes would use up the short leases of some cases.
	connected := func(t *testing.T) engine.Backend {
		b := open(t)
		await.True(t, patience, "the client has connected", func() bool {
			_, err := b.Inspect(t.Context(), "nothing")
			return err == nil
		})
		return b
	}
	runConformance(t, harnessOf(connected, c.sumIn(t, namespace)))
}

// sumIn returns what redisServers.sum is for servers: it puts the keys of a command into each slot.
func (c realCluster) sumIn(t *testing.T, namespace string) func(*testing.T, ...string) int {
	masters := map[string]*redisserver.Server{}
	for slot, tag := range slotTags {
		masters[tag] = c.master(t, slot)
	}
	return func(t *testing.T, command ...string) (sum int) {
		for tag, master := range masters {
			var tagged []string
			for _, word := range command {
				tagged = append(tagged, strings.Replace(word, "redlock:", fmt.Sprintf("%s:%s:", namespace, tag), 1))
			}
			sum += int(askMember(t, master, tagged...).(int64))
		}
		return sum
	}
}
