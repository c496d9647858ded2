// Package locktest provides a [redlock.Locker] for tests that needs no server:
//
//	lk, service := locktest.New(t, 3, nil)
//	service.Nodes[0].Down(true) // lk still works, because two of three nodes are up
//
// The nodes run in memory and are already initialised. A test can make them fail with the methods
// of [memnode.Node].
//
// The package also works inside a testing/synctest bubble, where waiting for a lease to expire
// takes no real time. With -race, Go 1.26 can crash if several threads fire timers in one bubble
// (golang/go#78156). Run the tests with -cpu 1 to avoid the crash.
package locktest

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/memnode"
	"example.com/redlock/quorum"
)

// Service is a set of in-memory nodes. Open several Lockers on it to simulate processes on
// different hosts.
type Service struct {
	// Nodes lets a test inject faults, for example by freezing, disconnecting or wiping a node.
	Nodes []*memnode.Node
}

// New creates n nodes, and returns a Locker that uses them and their [Service]. The Locker is
// closed when the test ends. The options may be nil, and work as in [redlock.Open], except that TLS
// does not apply because there are no connections.
func New(t testing.TB, n int, o *redlock.Options) (*redlock.Locker, *Service) {
	t.Helper()
	s := &Service{}
	for i := range n {
		s.Nodes = append(s.Nodes, memnode.New(fmt.Sprintf("node%d", i+1)))
	}
	lk := s.Open(t, o)
	if _, err := lk.Init(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	return lk, s
}

// Open returns another Locker that uses the same nodes. The Locker is closed when the test ends.
func (s *Service) Open(t testing.TB, o *redlock.Options) *redlock.Locker {
	t.Helper()
	if o == nil {
		o = &redlock.Options{}
	}
	nodes := make([]quorum.Node, len(s.Nodes))
	for i, n := range s.Nodes {
		nodes[i] = n.Client()
	}
	logger := o.Logger
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	b, err := quorum.New(nodes, &quorum.Config{
		Namespace: o.Namespace, Cluster: o.Cluster, PlainKeys: o.PlainKeys, MaxTTL: o.MaxTTL,
		Quorum: o.Quorum, NodeTimeout: o.NodeTimeout, ConnectWait: o.ConnectWait, FailFast: o.FailFast,
		DriftRate: o.DriftRate, DriftFloor: o.DriftFloor, CounterOnly: o.CounterOnly, BestEffort: o.BestEffort,
		Logger: logger, Observer: o.Observer,
	})
	if err != nil {
		t.Fatal(err)
	}
	lk, err := redlock.New(b, &redlock.Options{TTL: o.TTL, Owner: o.Owner})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), closeLimit)
		defer cancel()
		if err := lk.Close(ctx); err != nil {
			t.Errorf("closing the locker: %v", err)
		}
	})
	return lk
}

// InMemory returns a Locker with three new in-memory nodes, for examples and other programs that
// have no [testing.TB]. Its locks exclude only other callers of the same Locker. The caller must
// close it.
func InMemory() *redlock.Locker {
	b, err := quorum.New([]quorum.Node{memnode.New("node1"), memnode.New("node2"), memnode.New("node3")}, nil)
	must(err)
	lk, err := redlock.New(b, nil)
	must(err)
	_, err = lk.Init(context.Background(), nil)
	must(err)
	return lk
}

// must panics at an error, which new nodes in memory with the default options cannot cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// closeLimit is how long the end of a test waits for bodies of Do.
const closeLimit = 10 * time.Second
