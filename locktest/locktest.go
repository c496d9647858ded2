// Package locktest lets you test code that uses a [redlock.Locker], without a server:
//
//	lk, service := locktest.New(t, 3, nil)
//	service.Nodes[0].Down(true) // lk still works, because two of three nodes are up
//
// The nodes run in memory and are already initialised. A test can make them fail with the methods
// of [Node]. Each call of [New] creates its own nodes, so tests can run in parallel. For a
// complete application with tests, see examples/billing in the repository.
//
// # Losing a lock
//
// To check that your code stops when it loses its lock, call [Service.Lose] while the lock is held.
// A good place is a fake that your code calls under the lock:
//
//	charge := func(ctx context.Context) error {
//		service.Lose(t, "invoice/42")
//		return ctx.Err() // ctx is already cancelled
//	}
//	err := bill(t.Context(), lk, charge) // err matches redlock.ErrLost
//
// Lose also ends a minimum hold, which an outage does not. The example LossInAnOutage shows how to test a
// loss that leaves the hold in place.
//
// # Restarting a node
//
// [Node.Down] is a network fault, so the node votes as soon as it is back. A Redis server that
// was stopped is quarantined instead, by default for 45 s. To test that, call [Node.Restart], as
// in the example Restart. With three nodes, callers notice nothing unless two restart.
//
// # Crashing a process
//
// Give each simulated process its own Locker from [Service.Open]. [Service.Disconnect] then cuts one of
// them off, so that it releases nothing and the others have to wait for its leases to expire.
//
// # Mocks
//
// The Locker from New usually makes a mock unnecessary. If you do mock an interface of your own, a
// nil or zero [redlock.Lease] is unusable, so get a real one from [NewLease] for each call. A mock of
// Acquire returns that lease, and a mock of Do runs the function under it:
//
//	lease, _ := locktest.NewLease(m.t, name)
//	return lease.Do(ctx, work)
//
// # Checking for goroutine leaks
//
// A Locker may run goroutines until it is closed. This package closes it in a cleanup function,
// which runs after the test's deferred calls, so "defer goleak.VerifyNone(t)" checks too early. If
// a caller has waited for a lock, that check reports the goroutines that listen for wake-ups. Register the check as
// the first cleanup function instead, so that it runs last:
//
//	t.Cleanup(func() { goleak.VerifyNone(t) })
//	lk, service := locktest.New(t, 3, nil)
//
// With t.Parallel, VerifyNone also sees the goroutines of other tests, so check once at the end:
//
//	func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
//
// # Fake time
//
// The package also works inside a [testing/synctest] bubble, where waiting for a lease to expire
// takes no real time. Call New, NewLease and [Service.Open] inside the bubble, with the bubble's t.
// If a Locker is created outside a bubble and used inside, even TryAcquire on a free lock hangs
// until the test times out.
//
// With -race, Go 1.26 can crash if several threads fire timers in one bubble (golang/go#78156). Run
// the tests with -cpu 1 to avoid the crash.
package locktest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/shared/lists"
)

// Service is a set of in-memory nodes. Open several Lockers on it to simulate processes on
// different hosts.
type Service struct {
	// Nodes lets a test inject faults, for example by freezing, disconnecting or wiping a node.
	Nodes []Node

	mu      sync.Mutex // guards clients
	clients []client
}

// client is a Locker that Open has returned.
type client struct {
	locker      *redlock.Locker
	options     redlock.Options
	connections []quorum.Node
}

// New creates n nodes, and returns a Locker that uses them and their [Service]. The Locker is
// closed when the test ends, and its remaining leases are released. The options may be nil, and work as in [redlock.Open], except that TLS,
// Dial and Authenticator do not apply because there are no connections.
func New(t testing.TB, n int, o *redlock.Options) (*redlock.Locker, *Service) {
	t.Helper()
	s := &Service{}
	for i := range n {
		s.Nodes = append(s.Nodes, memnode.New(fmt.Sprintf("node%d", i+1)))
	}
	lk := s.Open(t, o)
	if _, err := lk.Init(t.Context(), &redlock.InitOptions{Force: true}); err != nil {
		t.Fatal(err)
	}
	return lk, s
}

// NewLease returns a lease on the named lock, for a mock to return. It is a real lease with the
// default options, and is released when the test ends if your code has not released it.
//
// Each call creates its own Service, so leases from different calls do not exclude each other, and
// their tokens cannot be compared. To test a loss of the lease, call [Service.Lose] on that Service.
func NewLease(t testing.TB, name string) (*redlock.Lease, *Service) {
	t.Helper()
	lk, s := New(t, 3, nil)
	lease, err := lk.Acquire(t.Context(), name, nil)
	if err != nil {
		t.Fatal(err)
	}
	return lease, s
}

// Open returns another Locker that uses the same nodes. It does not inherit the options of New. The Locker is
// closed when the test ends.
func (s *Service) Open(t testing.TB, o *redlock.Options) *redlock.Locker {
	t.Helper()
	o = cmp.Or(o, &redlock.Options{})
	quiet := *o
	quiet.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	connections := lists.Map(s.Nodes, func(n Node) quorum.Node { return n.(*memnode.Node).Client() })
	lk, err := hidden.OpenNodes(connections, &quiet)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), closeLimit)
		defer cancel()
		if err := hidden.CloseTest(lk, ctx); err != nil {
			t.Errorf("closing the locker: %v", err)
		}
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clients = append(s.clients, client{lk, *o, connections})
	return lk
}

// Disconnect cuts one Locker off from all nodes for good, as if its process had crashed. Its locks stay
// held until their leases expire, while the other Lockers continue to work. Disconnect panics if lk
// does not belong to this Service.
func (s *Service) Disconnect(lk *redlock.Locker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.clients, func(c client) bool { return c.locker == lk })
	if i < 0 {
		panic("locktest: cannot disconnect a Locker that does not belong to this Service")
	}
	for _, connection := range s.clients[i].connections {
		must(connection.Close())
	}
}

// InMemory returns a Locker with three new in-memory nodes, for examples and other programs that
// have no [testing.TB]. Its locks exclude only other callers of the same Locker. The caller must
// close it.
func InMemory() *redlock.Locker {
	lk, err := hidden.OpenNodes([]quorum.Node{memnode.New("node1"), memnode.New("node2"), memnode.New("node3")}, &redlock.Options{})
	must(err)
	_, err = lk.Init(context.Background(), &redlock.InitOptions{Force: true})
	must(err)
	return lk
}

// must panics at an error, which nodes in memory cannot cause here.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// closeLimit is how long the end of a test waits for bodies of Do.
const closeLimit = 10 * time.Second
