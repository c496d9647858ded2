//go:build linux

package main

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
)

// A job keeps its lock while a Cluster grows from two shards to three as the manual describes.
// Faults: F98.
func TestOperationsGrowACluster(t *testing.T) {
	testaid.Nightly(t, "it waits for a quarantine, and a lease of 6 s must survive while redis-cli moves hundreds of slots")
	t.Parallel()
	need.Installed(t, need.Redis)
	startCluster := func(shards int) *redisserver.Cluster {
		cluster, err := redisserver.StartCluster(t.Context(), redisserver.ClusterOptions{Shards: shards, NodeTimeout: 3 * time.Second})
		stopAtEnd(t, cluster, err)
		return cluster
	}
	cluster := startCluster(2)
	added := startCluster(1).Servers()[0] // unlike startRedis, this reserves a port for the cluster bus
	redisDo(t, added.URL(), "CLUSTER", "RESET", "HARD")
	// Each move of a slot makes every server sync a file. The new master therefore starts with most of the slots
	// that the rebalance would give it, which does not change where Redlock's slots end up.
	claim := []string{"CLUSTER", "ADDSLOTS"}
	for _, slots := range [][2]int{{0, 950}, {1050, 3000}, {8600, 10900}} {
		for slot := slots[0]; slot < slots[1]; slot++ {
			claim = append(claim, fmt.Sprint(slot))
		}
	}
	redisDo(t, added.URL(), "CLUSTER", "SET-CONFIG-EPOCH", "100")
	redisDo(t, added.URL(), claim...)
	a, b := cluster.Servers()[0], cluster.Servers()[1]
	for _, s := range cluster.Servers() {
		host, port, _ := net.SplitHostPort(s.Addr())
		redisDo(t, added.URL(), "CLUSTER", "MEET", host, port)
	}
	for _, s := range append(cluster.Servers(), added) {
		awaitByCommand(t, "the new master has joined", func() bool {
			nodes, _ := s.Do(t.Context(), "CLUSTER", "NODES")
			info, _ := s.Do(t.Context(), "CLUSTER", "INFO")
			return strings.Contains(fmt.Sprint(nodes), "8600-10899") && strings.Contains(fmt.Sprint(info), "cluster_slots_ok:16384") &&
				strings.Contains(fmt.Sprint(info), "cluster_state:ok")
		})
	}
	c := cliproc.Client{Path: binary, Env: []string{"REDLOCK_NODES=" + cluster.URL(), "REDLOCK_MAX_TTL=6s", "REDLOCK_NODE_TIMEOUT=1s"}}
	c.Want(t, 0, "init", "--force")
	job, token := c.Hold(t, "--ttl", "6s", "job")

	procedure := "exec >&2\n" + block(t, "docs/operations.md", "sh", "grow-cluster")
	grow := shell(t, t.TempDir(), procedure, c.With("A="+a.Addr(), "B="+b.Addr()).Env...)
	await.True(t, 3*time.Minute, "the procedure has ended", grow.Ended)
	grow.WantExit(0)

	c.Want(t, 0, "run", "-w", "2", "other", "true")
	want := fmt.Sprintf("slot:1000 at %s, slot:8500 at %s, slot:15500 at %s", added.Addr(), a.Addr(), b.Addr())
	if out := runEnv(t, c.Env, "doctor").stdout; !strings.Contains(out, want) {
		t.Errorf("doctor says %s\nwant %s", out, want)
	}
	job.AwaitStderr(`node=slot:1000 reason="moved to another master`)
	c.Sees(t, []cliproc.Lock{{Name: "job", Owner: "ann", Held: true, Token: token}}, "status", "job")
	if said := job.Stderr.String(); strings.Count(said, "moved to another master") != 2 || strings.Contains(said, "restarted") {
		t.Errorf("want one move each of two slots: %s", said)
	}
}
