package integration

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

const (
	// sentinelSecret is part of each password of a Sentinel set-up.
	sentinelSecret = "s3cret"
	// sentinelsStay is a DownAfter with which a busy machine causes no failover.
	sentinelsStay = 10 * time.Minute
)

// sentinelSetUp is a master, a replica and three sentinels. Tests that share it have a namespace each.
type sentinelSetUp struct {
	*redisserver.Sentinel
}

func sentinelStart(t *testing.T, o redisserver.SentinelOptions) *sentinelSetUp {
	t.Helper()
	return &sentinelSetUp{Sentinel: fixture.StartSentinel(t, o).Sentinel}
}

// sentinelContext bounds a wait for the set-up. An election with a split vote takes long.
func sentinelContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	t.Cleanup(cancel)
	return ctx
}

// sentinelDo sends a command to a member of a set-up.
func sentinelDo(t *testing.T, member *redisserver.Server, command ...string) any {
	t.Helper()
	reply, err := member.Do(sentinelContext(t), command...)
	fixture.Must(t, err)
	return reply
}

// sentinelHas reports whether a server stores a lease that a client of this test has on a name.
func sentinelHas(t *testing.T, server *redisserver.Server, name string) bool {
	t.Helper()
	return sentinelDo(t, server, "EXISTS", sentinelNamespace(t)+":{"+name+"}") == int64(1)
}

func sentinelNamespace(t *testing.T) string { return t.Name()[strings.LastIndex(t.Name(), "/")+1:] }

// addr is the address of sentinel i.
func (s *sentinelSetUp) addr(i int) string { return s.Sentinels()[i].Addr() }

// sentinelClient is a Locker with its log, its events, and its part of the network.
type sentinelClient struct {
	*redlock.Locker
	lines  testaid.Buffer
	events eventLog
	net    clientNetwork
}

// open returns a client that is ready to lock.
func (s *sentinelSetUp) open(t *testing.T, url string, o redlock.Options) *sentinelClient {
	t.Helper()
	c := s.openBlank(t, url, o)
	if !o.BestEffort {
		declare(t, c.Locker)
	}
	return c
}

// openBlank does not declare the node. The test fails if the client logs a password.
func (s *sentinelSetUp) openBlank(t *testing.T, url string, o redlock.Options) *sentinelClient {
	t.Helper()
	c := &sentinelClient{}
	o.Namespace, o.NodeTimeout, o.Observer = sentinelNamespace(t), cmp.Or(o.NodeTimeout, nodeTimeoutFor(o.MaxTTL)), c.events.observe
	o.Logger = slog.New(slog.NewTextHandler(&c.lines, &slog.HandlerOptions{Level: slog.LevelDebug}))
	t.Cleanup(func() {
		sentinelNoSecret(t, c.lines.String())
		if t.Failed() && c.lines.String() != "" {
			t.Log("a client has logged:\n", c.lines.String())
		}
	})
	c.Locker = dialOpen(t, url, c.net.dial, o)
	return c
}

func sentinelNoSecret(t *testing.T, text string) {
	t.Helper()
	if strings.Contains(text, sentinelSecret) {
		t.Errorf("there is a password in: %s", text)
	}
}

func sentinelPort(member *redisserver.Server) string {
	_, port, _ := net.SplitHostPort(member.Addr())
	return port
}

var sentinelPrograms = []string{"installed", "redis-6.2", "newest-redis", "newest-valkey"}

// sentinelProgram returns the Program for one of sentinelPrograms.
func sentinelProgram(t *testing.T, name string) string {
	t.Helper()
	if name == sentinelPrograms[0] {
		return ""
	}
	return otherServer(t, name)
}
