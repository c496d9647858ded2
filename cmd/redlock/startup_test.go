//go:build linux

package main

import (
	"net"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
)

// These tests start the command during a restart or a planned failover.

// patient lets a process outlast an outage that a busy machine prolongs.
const patient = "REDLOCK_CONNECT_WAIT=1m"

func TestInitWaitsForAServerThatIsStarting(t *testing.T) {
	t.Parallel()
	for _, kind := range allStores {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s, network := blankStore(t, kind).behindProxies(t)
			must(t, network.SetDown(true))
			began := time.Now()
			if r := runEnv(t, s.env(), "init", "--connect-wait", "2s"); r.code != 69 || time.Since(began) < 2*time.Second {
				t.Errorf("after %v: %+v, want 69 after connect-wait", time.Since(began), r)
			}
			p := startEnv(t, append(s.env(), patient), "init", "--force")
			p.AwaitStderr("waiting for a node")
			must(t, network.SetDown(false))
			p.WantExit(0)
			runEnv(t, s.env(), "run", "-n", "job", "true").mustSucceed(t)
		})
	}
}

// startStandby returns an initialised store with one server, and the address of a standby of that server.
func startStandby(t *testing.T, kind string) (testStore, string) {
	t.Helper()
	if kind == "postgres" {
		s := newStore(t, kind)
		primary, err := sharedPostgres()
		must(t, err)
		standby, err := primary.Standby(t.Context())
		stopAtEnd(t, standby, err)
		return s, standby.Addr()
	}
	master := startRedis(t, 1)[0]
	host, port, err := net.SplitHostPort(master.Addr())
	must(t, err)
	replica := startRedis(t, 1, "--replicaof", host, port)[0]
	s := testStore{url: master.URL(), addrs: []string{master.Addr()}, namespace: "test", cluster: "c"}
	runEnv(t, s.env(), "init", "--force").mustSucceed(t)
	return s, replica.Addr()
}

func TestAProcessThatStartsDuringAFailoverWaits(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"redis", "postgres"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s, standby := startStandby(t, kind)
			processes := map[*process]*faultproxy.Proxy{}
			for _, line := range []string{
				"init", "run plain true", "run -n try true", "run -s shared true", "run --slots 2 slots true",
				"run -n --slots 2 try-slots true", "run --every 12h daily true", "acquire handle", "lead leader true",
			} {
				address := startProxy(t, standby)
				processes[startEnv(t, append(s.via(address.Addr()).env(), patient), strings.Fields(line)...)] = address
				await.True(t, time.Minute, line+" to connect", func() bool { return address.Stats().Accepted > 0 })
			}

			onStandby := s.via(standby).env()
			for _, line := range []string{"status", "doctor"} {
				runEnv(t, append(onStandby, "REDLOCK_CONNECT_WAIT=1h"), line).wantStandbyRefused(t)
			}
			for _, line := range []string{"init", "run job true"} {
				runEnv(t, append(onStandby, "REDLOCK_CONNECT_WAIT=1s"), strings.Fields(line)...).wantStandbyRefused(t)
			}

			for p, address := range processes {
				if p.Ended() {
					t.Errorf("%q has given up: %s", p.Cmd.Args[1:], p.Stderr)
				}
				address.Retarget(s.addr())
				address.Cut()
			}
			for p := range processes {
				p.WantExit(0)
			}
		})
	}
}

func (r result) wantStandbyRefused(t *testing.T) {
	t.Helper()
	if said := r.stdout + r.stderr; r.code != 78 || !strings.Contains(said, "replica") && !strings.Contains(said, "standby") {
		t.Errorf("%+v, want 78 and the server's role", r)
	}
}
