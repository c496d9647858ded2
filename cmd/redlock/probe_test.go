//go:build linux

package main

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/etcdserver"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
)

// readinessProbe is the probe of the Kubernetes recipe.
type readinessProbe struct {
	script  string
	timeout time.Duration
}

func recipeProbe(t *testing.T) readinessProbe {
	t.Helper()
	form := regexp.MustCompile(`readinessProbe:\s+exec:\s+command: \[sh, -c, "(.*)"\]\s+timeoutSeconds: (\d+)`)
	found := form.FindStringSubmatch(recipeBlocks(t, "A leader in Kubernetes", "yaml"))
	return readinessProbe{found[1], time.Duration(number(t, found[2])) * time.Second}
}

// want checks that the probe exits with code before its timeout.
func (p readinessProbe) want(t *testing.T, code int, env ...string) {
	t.Helper()
	// The slowest answer, ZooKeeper's, leaves 800 ms of the timeout. A process that starts up waits for a busy
	// processor up to three times as long as the test, which mostly sleeps.
	const slack = 250 * time.Millisecond
	settings := command(t, append(env, "REDLOCK_NODE_TIMEOUT=0", "PATH="+filepath.Dir(binary)))
	trial.Run(t, func() error {
		return trial.Timed(slack, func() error {
			sh := exec.Command("sh", "-c", p.script)
			sh.Env = settings.Env
			sh.Dir = settings.Dir
			began := time.Now()
			out, _ := sh.CombinedOutput()
			got, took := sh.ProcessState.ExitCode(), time.Since(began)
			if got == code && took < p.timeout {
				return nil
			}
			err := fmt.Errorf("the probe exited with %d after %v, want %d within %v: %q", got, took, code, p.timeout, out)
			if got != code && got != 69 { // a stall can only make the store seem unavailable
				t.Fatal(err)
			}
			return err
		})
	})
}

// wantOnRedis is want in both modes.
func (p readinessProbe) wantOnRedis(t *testing.T, code int, env ...string) {
	t.Helper()
	p.want(t, code, env...)
	p.want(t, code, append(env, "REDLOCK_BEST_EFFORT=true")...)
}

// silentAddr returns the address of a port that takes connections and never answers.
func silentAddr(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

func TestReadinessProbeAnswersInTimeWhileAMemberIsSilent(t *testing.T) {
	testaid.Nightly(t, "each probe must answer within its timeout")
	t.Parallel()
	probe := recipeProbe(t)
	parallel := func(name string, test func(*testing.T)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
	for _, kind := range []string{"postgres", "zk"} {
		for i, hosts := range []string{"SILENT,WORKING", "WORKING,SILENT", "SILENT"} {
			parallel(fmt.Sprint(kind, "/", hosts), func(t *testing.T) {
				s := newStore(t, kind)
				s = s.via(strings.NewReplacer("SILENT", silentAddr(t), "WORKING", s.addr()).Replace(hosts))
				probe.want(t, []int{0, 0, 69}[i], s.env()...)
			})
		}
	}
	parallel("etcd", func(t *testing.T) {
		need.Installed(t, need.Etcd)
		cluster, err := etcdserver.Start(t.Context(), 3)
		must(t, err)
		defer cluster.Stop()
		leader, err := cluster.Leader(t.Context())
		must(t, err)
		must(t, cluster.Members[leader].Freeze())
		probe.want(t, 0, "REDLOCK_NODES="+cluster.URL())
	})
	parallel("one Redis", func(t *testing.T) { probe.wantOnRedis(t, 69, "REDLOCK_NODES=redis://"+silentAddr(t)) })
	parallel("three Redis", func(t *testing.T) {
		s := newStore(t, "redis")
		probe.wantOnRedis(t, 0, s.via(silentAddr(t)).env()...)
	})

	// These servers never fail over, so that a frozen one stays what it is.
	const never = time.Hour
	whileFrozen := func(t *testing.T, url string, server *redisserver.Server, code int) {
		must(t, server.Freeze())
		probe.wantOnRedis(t, code, "REDLOCK_NODES="+url)
		must(t, server.Thaw())
	}
	initialise := func(t *testing.T, url string) {
		awaitByCommand(t, "init succeeds", func() bool {
			r := runEnv(t, []string{"REDLOCK_NODES=" + url}, "init", "--force")
			if r.code != 69 { // new servers may be unavailable at first
				r.mustSucceed(t)
			}
			return r.code == 0
		})
	}
	parallel("Sentinel", func(t *testing.T) {
		need.Installed(t, need.Redis)
		group, err := redisserver.StartSentinel(t.Context(), redisserver.SentinelOptions{DownAfter: never})
		must(t, err)
		defer group.Stop()
		initialise(t, group.URL())
		whileFrozen(t, group.URL(), group.Sentinels()[0], 0)
		whileFrozen(t, group.URL(), group.Servers()[0], 69)
	})
	parallel("Cluster", func(t *testing.T) {
		need.Installed(t, need.Redis)
		cluster, err := redisserver.StartCluster(t.Context(), redisserver.ClusterOptions{NodeTimeout: never})
		must(t, err)
		defer cluster.Stop()
		initialise(t, cluster.URL())
		whileFrozen(t, cluster.URL(), cluster.Servers()[0], 0)
	})
}
