//go:build linux

package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
)

// sessionTTL is shortTTL for a store, whose first request has to connect and to open a session.
const sessionTTL = "5"

func TestEveryStore(t *testing.T) {
	t.Parallel()
	for _, name := range otherStores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := blankStore(t, name)
			if name == "postgres" {
				s.want(t, 78, "redlock init", "run", "n", "true")
				s.want(t, 78, "redlock init", "doctor")
				stranger := strings.Replace(s.url, "test@", "nobody:secret@", 1)
				s.want(t, 77, "not permitted", "run", "--nodes", stranger, "n", "true")
				s.pausesUntilForced(t)
				s.extendsAfterAPause(t)
			}
			// These mostly wait, so they take no turns from other tests.
			var waiting sync.WaitGroup
			defer waiting.Wait()
			waiting.Go(func() { t.Run("cut off", s.stopsTheCommandInTime) })
			waiting.Go(func() { t.Run("expired wait", s.queuesAgain) })
			waiting.Go(func() { t.Run("min-hold", s.keepsAMinHoldOrRefuses) })
			waiting.Go(func() { t.Run("unavailable", s.isUnavailable) })
			if name != "zk" {
				waiting.Go(func() { t.Run("retries", s.retriesAKilledJob) })
			}
			t.Run("exclusion", s.excludes)
			t.Run("operators", s.servesOperators)
			t.Run("handles", s.hasHandlesOrRefuses)
			t.Run("TLS", s.speaksTLS)
		})
	}
}

func (s testStore) excludes(t *testing.T) {
	const job = `cd "$0" && mkdir inside && echo $REDLOCK_FENCE >>tokens && sleep 0.05 && rmdir inside`
	name, dir := lockName(t), t.TempDir()
	holder, last := s.hold(t, name)
	s.want(t, 75, `held by "ann"`, "run", "-n", name, "true")
	var jobs []*process
	for range 3 {
		p := s.via(s.addr()+","+startProxy(t, s.addr()).Addr()).start(t, "run", name, "sh", "-c", job, dir)
		p.AwaitStderr("is held by")
		jobs = append(jobs, p)
	}
	s.want(t, 0, "3. in line", "status", name)
	holder.Signal(syscall.SIGTERM)
	for _, p := range jobs {
		p.WantExit(0)
	}
	tokens, err := os.ReadFile(filepath.Join(dir, "tokens"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(tokens)) {
		if number(t, line) <= last {
			t.Errorf("token %q follows %d, want a higher one", line, last)
		}
		last = number(t, line)
	}
	s.want(t, 64, "would wait for itself", "run", name, binary, "run", name+".inner", binary, "run", name, "true")
}

// pausesUntilForced interrupts the first init on PostgreSQL.
func (s testStore) pausesUntilForced(t *testing.T) {
	first := s.start(t, "init")
	first.AwaitStderr("init waits until locks work")
	first.AwaitStderr("has never been used for locks")
	first.Signal(syscall.SIGTERM)
	first.WantExit(143)
	s.want(t, 69, "locks are paused for", "status")
	s.want(t, 69, "not known whether the lock is free", "status", "--free", "n")
	s.want(t, 69, "--nodes "+s.url, "status", "--free", "n")
	s.want(t, 0, "not known whether the lock is free", "status", "n")
	s.want(t, 0, "n: not known", "status", "n")
	s.want(t, 0, "slot 1: not known", "status", "--slots", "2", "n")
	s.want(t, 69, "has never been used for locks", "doctor")
	s.want(t, 69, "run: redlock init --force", "run", "-w", "1", "n", "true")
	s.want(t, 0, s.addr(), "init", "--force")
}

// extendsAfterAPause makes PostgreSQL forget its server, as in a failover.
func (s testStore) extendsAfterAPause(t *testing.T) {
	acquired := decode[handleLine](t, s.want(t, 0, "", "acquire", "--json", lockName(t)))
	conn, err := pgx.Connect(t.Context(), s.url)
	must(t, err)
	defer conn.Close(t.Context())
	_, err = conn.Exec(t.Context(), "DELETE FROM locks_"+s.namespace+".counters WHERE slot < 0")
	must(t, err)
	extend := s.start(t, "extend", "--ttl", "30", acquired.Handle)
	extend.AwaitStderr("were on another server")
	s.want(t, 0, s.addr(), "init", "--force")
	s.want(t, 0, "", "release", extend.Line())
	extend.WantExit(0)
}

func (s testStore) servesOperators(t *testing.T) {
	name := lockName(t)
	holder, token := s.hold(t, "--ttl", sessionTTL, name)
	s.want(t, 0, s.addr(), "init")
	s.want(t, 75, fmt.Sprintf(`held by "ann", token %d`, token), "status", "--free", name)
	s.want(t, 0, name+"  ann", "list", name+"*")
	s.want(t, 0, "REMAINING  NOTE\n", "list", name+"*")
	s.want(t, 0, `broken, was held by "ann"`, "break", name)
	s.want(t, 0, " ok", "status")
	if store.Scheme(s.url) == "postgres" {
		s.want(t, exitNeedsRepair, "fsync", "doctor") // which tests turn off
	} else {
		s.want(t, 0, ": works", "doctor")
	}
	holder.WantExit(79)
	s.want(t, 7, "", "run", name, "sh", "-c", "exit 7")
	s.want(t, 0, ": free", "status", "--free", name)
}

func (s testStore) hasHandlesOrRefuses(t *testing.T) {
	name := lockName(t)
	if store.Scheme(s.url) == "zk" {
		s.want(t, 64, "no handles", "acquire", name)
		return
	}
	first := decode[handleLine](t, s.want(t, 0, "", "acquire", "--json", "--owner", "ann", name))
	second := decode[handleLine](t, s.want(t, 0, "", "extend", "--json", "--ttl", "30", first.Handle))
	if second.Token <= first.Token {
		t.Errorf("extend gave token %d after %d, want a higher one", second.Token, first.Token)
	}
	if second.Owner != "ann" {
		t.Errorf("after extend the owner is %q, want ann", second.Owner)
	}
	s.want(t, 0, `held by "ann"`, "status", name)
	s.want(t, 79, "the handle has been used", "extend", "--ttl", "30", first.Handle)
	s.want(t, 79, "the handle has been used", "release", first.Handle)
	s.want(t, 75, "is held by", "acquire", "--json", "-n", name)
	s.want(t, 0, "", "release", second.Handle)
	s.want(t, 0, ": free", "status", name)
}

func (s testStore) keepsAMinHoldOrRefuses(t *testing.T) {
	name := lockName(t)
	if store.Scheme(s.url) == "zk" {
		s.want(t, 64, "does not support minimum holds", "run", "--min-hold", "1h", name, "true")
		return
	}
	holder, _ := s.hold(t, "--ttl", sessionTTL, "--min-hold", "1h", name)
	holder.Signal(syscall.SIGKILL)
	next := s.start(t, "run", "--ttl", sessionTTL, name, "true")
	next.AwaitStderr(ui.CommandEnded)
	s.want(t, 75, "kept until", "run", "-n", name, "true")
	s.want(t, 0, "freed, was kept until", "break", name)
	next.WantExit(0)
}

// The command ignores TERM, and is gone all the same before the next one begins.
func (s testStore) stopsTheCommandInTime(t *testing.T) {
	name, proxy, file := lockName(t), startProxy(t, s.addr()), filepath.Join(t.TempDir(), "beats")
	env := append(s.via(proxy.Addr()).env(), helperEnv+"=beat", "CLI_TEST_FILE="+file, stallDrift)
	victim := startEnv(t, env, "run", "--ttl", guardedTTL, name, os.Args[0])
	child := number(t, victim.Line())
	rival := s.start(t, "run", name, "date", "+%s%N")
	rival.AwaitStderr("is held by")
	proxy.SetMode(faultproxy.ToServer, faultproxy.Swallow)
	proxy.SetMode(faultproxy.ToClient, faultproxy.Swallow)
	victim.WantExit(79)
	wantDead(t, child)
	began := time.Unix(0, int64(number(t, rival.Line())))
	if last := readBeats(t, file).last; last.IsZero() || !last.Before(began) {
		t.Errorf("the command worked until %v, want it to work and to stop before the next began at %v", last, began)
	}
	rival.WantExit(0)
}

func (s testStore) queuesAgain(t *testing.T) {
	name := lockName(t)
	holder, _ := s.hold(t, name)
	waiter := s.start(t, "run", "--connect-wait", "1m", "--ttl", sessionTTL, name, "echo", "ran")
	waiter.AwaitStderr("is held by")
	waiter.Signal(syscall.SIGSTOP)
	lk := s.open(t)
	pace := time.Tick(200 * time.Millisecond)
	hasWaiters := func(n int) func() bool {
		return func() bool {
			<-pace
			st, err := lk.Inspect(t.Context(), name)
			return err == nil && st.Waiting == n
		}
	}
	await.True(t, patience, "the place has ended", hasWaiters(0))
	waiter.Signal(syscall.SIGCONT)
	await.True(t, patience, "the waiter has queued again", hasWaiters(1))
	holder.Signal(syscall.SIGTERM)
	if out := waiter.Line(); out != "ran" {
		t.Errorf("the waiter printed %q, want \"ran\"", out)
	}
	waiter.WantExit(0)
}

func (s testStore) isUnavailable(t *testing.T) {
	addr := testaid.Serve(t, func(net.Conn) {})
	gone := testStore{url: store.Scheme(s.url) + "://user:secret@" + addr}
	var all sync.WaitGroup
	defer all.Wait()
	for _, args := range []string{"run n true", "run --json n true", "status", "list", "break n", "init", "doctor"} {
		all.Go(func() {
			t.Run(args, func(t *testing.T) {
				gone.want(t, 69, addr, strings.Fields("--connect-wait 0.1 "+args)...)
			})
		})
	}
}

func (s testStore) speaksTLS(t *testing.T) {
	ca, until := certs.New(t), time.Now().Add(time.Hour)
	client := ca.Issue(t, until)
	args := []string{"--tls-ca", ca.File, "--tls-cert", client.Cert, "--tls-key", client.Key, "run", lockName(t), "echo", "inside"}
	s.behindTLS(t, ca, ca.Issue(t, until, "127.0.0.1")).want(t, 0, "inside", args...)
	misnamed := s.behindTLS(t, ca, ca.Issue(t, until, "other.example"))
	misnamed.want(t, 69, "certificate", append([]string{"--connect-wait", "0.1"}, args...)...)

	insecure := []string{"--tls-insecure", "--tls-cert", client.Cert, "--tls-key", client.Key}
	misnamed.want(t, 0, "inside", append(insecure, "run", lockName(t), "echo", "inside")...)
	misnamed.want(t, runEnv(t, s.env(), "doctor").code, "hint, tls: ", append(insecure, "doctor")...)
}
