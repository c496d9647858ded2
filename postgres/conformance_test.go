//go:build linux

package postgres

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/backendtest"
	"example.com/redlock/internal/testutil/soak"
	"example.com/redlock/internal/testutil/testaid"
)

// harness returns a conformance harness whose clients connect to url.
func (s setup) harness(url string) backendtest.Harness {
	rows := func(t *testing.T, verb, name, which string) int {
		return s.in(t).sql(verb + " FROM @.leases WHERE name = '" + name + "' AND " + which)
	}
	return backendtest.Harness{
		Open: func(t *testing.T) engine.Backend { return withoutFsync{driver.New(s.in(t).at(url).store())} },
		Entries: func(t *testing.T, name string) int {
			return rows(t, "SELECT", name, "state ~ '^(waiting|held|broken)' AND expires > now()")
		},
		EndSessions: func(t *testing.T, name string) { rows(t, "DELETE", name, "true") },
		Plant: func(t *testing.T, name string) func() {
			s.in(t).sql("INSERT INTO @.leases (name, id, state, expires) VALUES ('" + name + "', '', 'foreign', 'infinity')")
			return func() {
				if rows(t, "DELETE", name, "state = 'foreign'") != 1 {
					t.Error("the foreign row is gone")
				}
			}
		},
	}
}

// farHarness is like harness, but adds a proxy for the cases that inject network faults.
func (s setup) farHarness() backendtest.Harness {
	h := s.harness(s.url)
	h.Connect = func(t *testing.T, o redlock.Options) (engine.Backend, backendtest.Network) {
		far := s.in(t)
		network, err := faultproxy.StartNetwork(server.Addr())
		far.must(err)
		t.Cleanup(func() { _ = network.Close() })
		far.options.Logger, far.options.Observer, far.options.FailFast = o.Logger, o.Observer, o.FailFast
		return driver.New(far.at(strings.Replace(s.url, server.Addr(), network.Addrs()[0], 1)).store()), network
	}
	return h
}

// withoutFsync hides Doctor's persistence warning, because the test server runs with fsync off.
type withoutFsync struct{ engine.Backend }

func (b withoutFsync) Doctor(ctx context.Context) ([]backend.Finding, error) {
	findings, err := b.Backend.Doctor(ctx)
	return slices.DeleteFunc(findings, func(f backend.Finding) bool { return f.Check == "persistence" }), err
}

func TestConformance(t *testing.T) {
	t.Parallel()
	h := newSetup(t).farHarness()
	h.Refusals = map[string]func(*testing.T) (engine.Backend, error){
		"wrong password": func(t *testing.T) (engine.Backend, error) {
			s, own := blankSetup(t).onOwn(server.Copy)
			s.sql("ALTER USER test PASSWORD 'right'")
			s.must(own.WriteFile("pg_hba.conf", []byte("host all all 127.0.0.1/32 scram-sha-256\n")))
			s.must(own.Restart(t.Context()))
			return driver.New(s.as("test:wrong").store()), lockerr.ErrNotPermitted
		},
		"no schema": func(t *testing.T) (engine.Backend, error) {
			return driver.New(blankSetup(t).store()), errNoSchema
		},
	}
	backendtest.Run(t, h)
}

func TestSoakConformance(t *testing.T) {
	soak.Only(t)
	backendtest.Soak(t, newSetup(t).farHarness())
}

func TestConformanceThroughPgBouncer(t *testing.T) {
	testaid.Nightly(t, "it repeats the conformance suite")
	t.Parallel()
	s := newSetup(t)
	backendtest.Run(t, s.harness(s.bounced().url))
}

func TestContentionOutlastsRestartCrashAndFreeze(t *testing.T) {
	t.Parallel()
	s, own := newSetup(t).onOwn(server.Copy)
	backendtest.Contend(t, s.harness(s.url), func(progress func()) {
		s.must(own.Restart(t.Context()))
		progress()
		s.must(errors.Join(own.Kill(), own.Restart(t.Context())))
		progress()
		s.options.TTL = 2 * time.Second
		lease := s.take(s.open())
		s.must(own.Freeze())
		<-lease.Context().Done()
		s.must(own.Thaw())
		s.want(context.Cause(lease.Context()), redlock.ErrLost)
	})
}
