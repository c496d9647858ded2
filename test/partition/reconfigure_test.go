//go:build linux

package partition

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/testkit/netns"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

// These tests call their servers A, B, C and so on.

func (s *site) urlsOf(letters string) (urls []string) {
	for _, letter := range letters {
		urls = append(urls, s.URLs[letter-'A'])
	}
	return urls
}

func (s *site) hostsOf(letters string) (some hosts) {
	for _, letter := range letters {
		some = append(some, s.Nodes[letter-'A'].Redis.Host())
	}
	return some
}

func (s *site) on(letters string) settings { return withMaxTTL(2*time.Second, s.urlsOf(letters)...) }

// reconfigure does what redlock init --reconfigure does. old are the letters of --old.
func (s *site) reconfigure(to settings, old string) error {
	return s.insist(func(again bool) error {
		err := s.reconfigureFrom(s.Operator, to, old, func() error { return nil })
		if again && err != nil && strings.Contains(err.Error(), "nothing to change") {
			return nil // only the answer to the last step was late
		}
		return err
	})
}

// reconfigureFrom is one attempt from a given host. beforeLastStep is called once the nodes are fenced.
func (s *site) reconfigureFrom(host *netns.Host, to settings, old string, beforeLastStep func() error) error {
	once := sync.OnceValue(beforeLastStep)
	open := func(urls []string) (nodes []quorum.Node) {
		for _, url := range urls {
			node, err := fixture.OpenNode(url, &redisnode.Options{Dial: host.Dial})
			s.must(err)
			s.t.Cleanup(func() { _ = node.Close() })
			nodes = append(nodes, watchedNode{node, once})
		}
		return nodes
	}
	b, err := quorum.New(open(to.urls), &quorum.Config{MaxTTL: to.MaxTTL, Cluster: to.Cluster, Logger: slog.New(slog.DiscardHandler)})
	s.must(err)
	_, err = b.Reconfigure(s.ctx, open(s.urlsOf(old)))
	return errors.Join(err, b.Close(s.ctx))
}

// watchedNode is a real node that announces the last step of a reconfiguration.
type watchedNode struct {
	*redisnode.Node
	beforeLastStep func() error
}

func (n watchedNode) Configure(ctx context.Context, c protocol.Configure) (protocol.ConfigureReply, error) {
	if !c.Fence {
		if err := n.beforeLastStep(); err != nil {
			return protocol.ConfigureReply{}, err
		}
	}
	return n.Node.Configure(ctx, c)
}

// The new servers were tried out and reconfigured, so their epoch is above that of the old ones.
//
// Faults: F135.
func TestAMoveToUsedServersFencesTheOldOnes(t *testing.T) {
	s := newSite(t, setup.StartRedisOnHosts, 6)
	before, after := s.on("ABC"), s.on("DEF")
	trial := withMaxTTL(2200*time.Millisecond, after.urls...)
	s.declare(withMaxTTL(2100*time.Millisecond, after.urls...))
	s.must(s.reconfigure(trial, ""))
	s.awaitVotes(trial)
	s.declare(before)
	held := s.acquire(s.client("old", before), job)

	s.must(s.reconfigure(after, "ABC"))
	s.acquire(s.client("new", after), job)
	s.wantEnded(held)
}

// A cluster name stands for the list of nodes, so the nodes cannot tell ABC from ABD.
//
// Faults: F136.
func TestAReplacedNodeOfANamedClusterStopsVoting(t *testing.T) {
	s := newSite(t, setup.StartRedisOnHosts, 4)
	before, after := s.on("ABC"), s.on("ABD")
	before.Cluster = "blue"
	after.Cluster = "blue"
	s.declare(before)
	oldClient := s.client("old", before)
	s.cut(oldClient.Host(), s.hostsOf("B")...)
	held := s.acquire(oldClient, job)

	if err := s.reconfigure(after, "C"); err == nil || !strings.Contains(err.Error(), "--cluster") {
		t.Errorf("want a refusal that asks for a new name, got %v", err)
	} else {
		after.Cluster = "green"
		s.must(s.reconfigure(after, "C"))
	}
	s.awaitVotes(after)
	newClient := s.client("new", after)
	s.cut(newClient.Host(), s.hostsOf("A")...)
	s.acquire(newClient, job)
	s.wantEnded(held)
}

// The last step of a change from three nodes to five reaches only A, and then E dies for good.
//
// Faults: F137.
func TestAnInterruptedChangeSurvivesTheLossOfANewNode(t *testing.T) {
	t.Parallel()
	t.Run("back", func(t *testing.T) { testInterruptedChange(t, "ABC", "DE") })
	t.Run("forward", func(t *testing.T) { testInterruptedChange(t, "ABCD", "E") })
}

func testInterruptedChange(t *testing.T, nodes, old string) {
	s := newSite(t, setup.StartRedisOnHosts, 5)
	s.declare(s.on("ABC"))
	s.must(s.acquire(s.client("old", s.on("ABC")), job).Release())

	laptop := s.newHost()
	s.must(s.insist(func(bool) error {
		isCut := false
		err := s.reconfigureFrom(laptop, s.on("ABCDE"), "", func() error {
			_, err := s.Network.Cut(hosts{laptop}, s.hostsOf("BCDE"))
			isCut = err == nil
			return err
		})
		if err == nil {
			t.Fatal("the change was not interrupted")
		}
		if isCut {
			return nil
		}
		return err
	}))
	s.must(s.Nodes['E'-'A'].Kill())

	s.must(s.reconfigure(s.on(nodes), old))
	s.acquire(s.client("new", s.on(nodes)), job) // the history shows whether its token is larger
}
