//go:build linux

package budget

import (
	"bufio"
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/clockshim"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/test/internal/fixture"
)

// Every store's login carries the user's name as plain text, so a port can count logins, and can make the real
// server refuse one by changing the name.
const (
	user        = "budget_user"
	unknownUser = "budget_none"
	password    = "secret"
)

// store is running servers that require a login.
type store struct {
	servers []server
	extents []extent
	// extraRecovery is added to the time in which a client must recover.
	extraRecovery time.Duration
	// drops are the faults that end working connections. Each store has those that reach its own way of reconnecting,
	// because more cells would take too long, or starve the others in real time.
	drops []fault
	// holdersHurry is set if a holder whose lease depends on a server reconnects as fast as it can, as the promise allows.
	holdersHurry bool
	// readMessage reads from a client.
	readMessage func(*bufio.Reader) (message, error)
	// connect returns a Locker that reaches the servers through n.
	connect func(ctx context.Context, n network, o *redlock.Options) (*redlock.Locker, error)
	// dialsPerLookup is how many connections a client tries for each lookup of a port's name: see serveNames.
	dialsPerLookup float64
	// endLogins makes all clients log in again, if a login outlasts its connection. Otherwise it is nil.
	endLogins func()

	// clock is the stopped clock of the servers in virtual time, and otherwise nil.
	clock   *clockshim.Clock
	clockMu sync.Mutex // is held while clock is set
}

type server struct {
	name, address string
	// replica is the address of a server that follows this one and takes no writes, or empty.
	replica string
}

// extent says which servers have the fault.
type extent struct {
	name  string
	ports func(network) []*port
	// tolerated is set if leases survive.
	tolerated bool
	// hasReplicas is set if those servers have a replica.
	hasReplicas bool
	// sharesUsers is set if those servers cannot refuse a login that the others accept.
	sharesUsers bool
}

var (
	everyServer = extent{name: "every server", ports: func(n network) []*port { return n }}
	// memberInUse is the member of a cluster that has had the most requests.
	memberInUse = extent{name: "one member", tolerated: true, sharesUsers: true, ports: func(n network) []*port {
		requests := make(map[*port]float64)
		for _, p := range n {
			requests[p] = p.takeCost().requests
		}
		return []*port{slices.MaxFunc(n, func(a, b *port) int { return cmp.Compare(requests[a], requests[b]) })}
	}}
)

func firstServer(n network) []*port { return n[:1] }

func (e extent) faults() []fault {
	faults := []fault{refuses, closes, silent}
	if !e.sharesUsers {
		faults = append(faults, refusesLogin)
	}
	if e.hasReplicas {
		faults = append(faults, reachesReplica)
	}
	return faults
}

func (s *store) setClock(now time.Time) {
	s.clockMu.Lock()
	defer s.clockMu.Unlock()
	s.clock.Jump(now.Sub(s.clock.Now()))
}

func (s *store) newNetwork(t *testing.T) (n network) {
	for _, to := range s.servers {
		n = append(n, newPort(t, s, to))
	}
	return n
}

// open returns a Locker with the default settings.
func (s *store) open(t *testing.T, n network, m mode) *redlock.Locker {
	o := &redlock.Options{BestEffort: m == bestEffort, Logger: slog.New(slog.DiscardHandler)}
	if m == bestEffort {
		o.Namespace = string(m)
	}
	lk, err := s.connect(t.Context(), n, o)
	fixture.Must(t, err)
	t.Cleanup(func() { _ = leftover.Close(context.Background(), lk) }) // a lost lease makes it fail
	return lk
}

// prepare initialises the store if the mode needs that, and returns a Locker that suffers no fault.
func (s *store) prepare(t *testing.T, m mode) *redlock.Locker {
	lk := s.open(t, s.newNetwork(t), m)
	if m == checked {
		await.Success(t, fixture.Patience, redlock.ErrNoQuorum, func() error {
			_, err := lk.Init(t.Context(), &redlock.InitOptions{Force: true})
			return err
		})
	}
	return lk
}
