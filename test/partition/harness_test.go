//go:build linux

// Package partition tests locks under real partitions, with each server and client in a network
// namespace of its own. It needs root: run make suite NAME=partition.
package partition

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/netns"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

func TestMain(m *testing.M) {
	client.Main(nil)
	fixture.Main(m, 12)
}

const (
	// job is the name that the clients compete for.
	job = "job"
	// testLimit bounds a whole test. Only a failing one uses it up.
	testLimit = 150 * time.Second
)

type hosts = []*netns.Host

// site is the servers and clients of one test. Its methods end the test if they fail.
type site struct {
	*stage.Stage
	t   *testing.T
	ctx context.Context
}

// newSite starts a set-up. When the test ends, it checks the history of all clients for holders that
// overlap and for tokens out of order.
func newSite[O any](t *testing.T, start func(context.Context, O) (*setup.Setup, error), options O) *site {
	t.Helper()
	needNamespaces(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	t.Cleanup(cancel)
	servers, err := start(ctx, options)
	fixture.Must(t, err)
	st, err := stage.New(servers)
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, st.Close()) })
	s := &site{st, t, ctx}
	t.Cleanup(s.checkHistory)
	return s
}

// needNamespaces skips the test unless this user can build a network of namespaces.
func needNamespaces(t *testing.T) {
	t.Helper()
	need.Installed(t, need.Redis, need.IPRoute, need.NFTables)
	network, err := netns.New()
	if errors.Is(err, os.ErrPermission) {
		need.Skip(t, fmt.Sprint(err, ": make suite NAME=partition uses sudo"))
	}
	fixture.Must(t, err)
	fixture.Must(t, network.Close())
}

func (s *site) checkHistory() {
	h, err := s.History()
	s.must(err)
	for _, v := range history.Check(h, testLimit).Violations {
		if v.Rule != history.Evidence { // each test verifies its own fault
			s.t.Errorf("violation of %v", v)
		}
	}
}

func (s *site) must(err error) {
	s.t.Helper()
	fixture.Must(s.t, err)
}

// settings are what a client is configured with.
type settings struct {
	urls []string
	client.Config
}

func withMaxTTL(maxTTL time.Duration, urls ...string) settings {
	return settings{urls, client.Config{Kind: client.Checked, TTL: maxTTL, MaxTTL: maxTTL}}
}

// open returns a Locker on the operator's host, which sees both sides of a partition.
func (s *site) open(with settings) *redlock.Locker {
	s.t.Helper()
	target := s.Direct()
	target.URLs = with.urls
	options := with.Options()
	options.ConnectWait = testLimit
	locker, err := target.Open(s.ctx, options)
	s.must(err)
	s.t.Cleanup(func() { _ = leftover.Close(s.ctx, locker) }) // the servers may be down
	return locker
}

// declare does what redlock init --force does.
func (s *site) declare(with settings) {
	s.t.Helper()
	locker := s.open(with)
	err := s.insist(func(bool) error {
		_, err := locker.Init(s.ctx, &redlock.InitOptions{Force: true})
		return err
	})
	s.must(errors.Join(err, locker.Close(s.ctx)))
}

// insist repeats an operator's command a few times while it reports an outage. Such a command asks
// each node only once, and on a busy machine the answer can be late.
func (s *site) insist(command func(again bool) error) error {
	err := command(false)
	for range 5 {
		if !errors.Is(err, redlock.ErrNoQuorum) || !stage.Sleep(s.ctx, time.Second) {
			break
		}
		s.t.Log("trying again after:", err)
		err = command(true)
	}
	return err
}

// awaitVotes waits until no node is in quarantine.
func (s *site) awaitVotes(with settings) {
	s.t.Helper()
	locker := s.open(with)
	s.await("all nodes vote", func() bool {
		// Only a client that uses a node begins and ends its quarantine.
		if lease, err := locker.Acquire(s.ctx, "probe", nil); err == nil {
			_ = lease.Release(s.ctx) // otherwise it expires
		}
		return !slices.ContainsFunc(locker.Nodes(s.ctx), func(n redlock.NodeState) bool { return n.Standing != "ok" })
	})
	_ = locker.Close(s.ctx) // it holds nothing that matters
}

func (s *site) await(what string, done func() bool) {
	s.t.Helper()
	for !done() {
		if !stage.Sleep(s.ctx, stage.RetryBackoff) {
			s.t.Fatalf("not within the test's %v: %s", testLimit, what)
		}
	}
}

func (s *site) newHost() *netns.Host {
	s.t.Helper()
	host, err := s.Network.AddHost()
	s.must(err)
	return host
}

// client starts a client process on a new host.
func (s *site) client(name string, with settings) *stage.Client {
	s.t.Helper()
	return s.clientOn(s.newHost(), name, with)
}

func (s *site) clientOn(host *netns.Host, name string, with settings) *stage.Client {
	s.t.Helper()
	c, err := s.StartClientOn(host, name, with.urls, with.Config)
	s.must(err)
	return c
}

// cut separates one host from some others.
func (s *site) cut(one *netns.Host, others ...*netns.Host) {
	s.t.Helper()
	_, err := s.Network.Cut(hosts{one}, others)
	s.must(err)
}

// isolate separates some hosts from all other servers and clients.
func (s *site) isolate(side ...*netns.Host) (heal func() error) {
	s.t.Helper()
	heal, err := s.Isolate(side...)
	s.must(err)
	return heal
}

// acquire waits until the client has the lock. The client keeps renewing it.
func (s *site) acquire(c *stage.Client, name string) *stage.Lease {
	s.t.Helper()
	lease, err := c.AcquireWithRetries(s.ctx, client.Request{Name: name})
	if err != nil {
		s.t.Fatalf("%s did not get %q: %v", c.Name, name, err)
	}
	s.valid(lease) // so that the history shows a hold even if the test ends now
	return lease
}

// try gives the client some time to acquire the lock. It returns nil if that fails.
func (s *site) try(c *stage.Client, name string, limit time.Duration) *stage.Lease {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, limit)
	defer cancel()
	lease, err := c.AcquireWithRetries(ctx, client.Request{Name: name})
	if errors.Is(err, client.ErrGone) {
		s.t.Fatal(err)
	}
	return lease
}

func (s *site) valid(lease *stage.Lease) bool {
	s.t.Helper()
	valid, err := lease.Valid()
	s.must(err)
	return valid
}

// wantEnded is for a lease whose name another client has acquired.
func (s *site) wantEnded(lease *stage.Lease) {
	s.t.Helper()
	if s.valid(lease) {
		s.t.Fatal("two holders: the earlier lease is still valid")
	}
}
