//go:build linux

package metrics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
	"example.com/redlock/postgres"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

const (
	// A run in virtual time repeats its faults, because it need not wait for them.
	virtualSeeds  = 4
	virtualFaults = 25
	// password is in the URLs of the real servers, and must be in no label.
	password = "hunter2"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	slog.SetDefault(slog.New(slog.DiscardHandler))
	fixture.Main(m, 4)
}

// inVirtualTime runs all seeds, and demands that together they have met each kind of end.
func inVirtualTime(t *testing.T, open func(*testing.T, *redlock.Options) store) {
	t.Parallel()
	totals := sample{}
	finished := 0
	for seed := range uint64(virtualSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for series, value := range runWithFaults(t, seed, virtualFaults, open) {
					totals[series] += value
				}
				finished++
			})
		})
	}
	if finished < virtualSeeds { // some have failed, or -run has left them out
		return
	}
	for _, label := range []string{"acquired", "closed", "canceled", "timeout", "held", "no_quorum"} {
		if totals.sum("redlock_acquires_total", label) == 0 {
			t.Errorf("no call had the outcome %s", label)
		}
	}
	for _, label := range []string{"expired", "removed", "not_renewed", "closed"} {
		if totals.sum("redlock_leases_lost_total", label) == 0 {
			t.Errorf("no lease was lost for the reason %s", label)
		}
	}
}

func TestTheGaugesReturnToZeroOnTheRedisEngine(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, o *redlock.Options) store {
		lk, service := locktest.New(t, 3, o)
		s := store{locker: lk, nodes: len(service.Nodes)}
		for _, n := range service.Nodes {
			s.faults = append(s.faults,
				outage{n.Freeze, n.Thaw},
				outage{func() { n.Down(true) }, func() { n.Down(false) }},
				outage{func() { n.DropReplies(true) }, func() { n.DropReplies(false) }},
				outage{n.Wipe, func() {}})
		}
		return s
	})
}

func TestTheGaugesReturnToZeroOnTheDriverEngine(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, o *redlock.Options) store {
		var down, mute atomic.Bool
		service := &memstore.Service{}
		way := func(ctx context.Context, _ string, arrive func() error) error {
			if down.Load() {
				return errors.New("down")
			}
			err := arrive()
			if mute.Load() {
				<-ctx.Done()
				return ctx.Err()
			}
			return err
		}
		config, err := driver.Configure(o)
		fixture.Must(t, err)
		lk, err := driver.NewLocker(&memstore.Client{Service: service, Way: way}, config)
		fixture.Must(t, err)
		s := store{locker: lk, nodes: 1}
		for _, flag := range []*atomic.Bool{&down, &mute} {
			s.faults = append(s.faults, outage{func() { flag.Store(true) }, func() { flag.Store(false) }})
		}
		wipe := func() {
			for _, name := range allNames {
				service.EndSessions(name)
			}
		}
		s.faults = append(s.faults, outage{wipe, func() {}})
		return s
	})
}

func TestTheGaugesReturnToZeroOnRedis(t *testing.T) {
	t.Parallel()
	const faults = 12 // each once
	runWithFaults(t, fixture.Seed(t), faults, func(t *testing.T, o *redlock.Options) store {
		s := store{nodes: 3}
		var urls []string
		for _, server := range fixture.StartRedis(t, s.nodes, "--requirepass", password).Servers {
			wipe := func() {
				fixture.Must(t, server.Thaw()) // a frozen server would not answer
				fixture.Must(t, fault.Flush(t.Context(), server))
			}
			addr := s.behindProxy(t, server)
			s.faults = append(s.faults, outage{wipe, func() {}})
			urls = append(urls, "redis://:"+password+"@"+addr)
		}
		var err error
		s.locker, err = redlock.Open(t.Context(), urls, o)
		fixture.Must(t, err)
		// Without Force, a node that timed out in an earlier Init would stay in quarantine.
		initialize(t, s.locker)
		return s
	})
}

func TestTheGaugesReturnToZeroOnPostgreSQL(t *testing.T) {
	t.Parallel()
	const faults = 6 // each twice
	runWithFaults(t, fixture.Seed(t), faults, func(t *testing.T, o *redlock.Options) store {
		pg := fixture.StartPostgres(t)
		server := pg.Nodes[0].Server
		s := store{nodes: 1}
		url := strings.Replace(pg.URLs[0], "@"+server.Addr(), ":"+password+"@"+s.behindProxy(t, server), 1)
		var err error
		s.locker, err = postgres.Open(t.Context(), url, o)
		fixture.Must(t, err)
		initialize(t, s.locker)
		return s
	})
}

// behindProxy returns the address of a proxy to the server, and adds the faults of both to s.
func (s *store) behindProxy(t *testing.T, server setup.Server) string {
	network := fixture.Network(t, server.Addr())
	s.faults = append(s.faults,
		outage{func() { fixture.Must(t, server.Freeze()) }, func() { fixture.Must(t, server.Thaw()) }},
		outage{func() { fixture.Must(t, network.SetDown(true)) }, func() { fixture.Must(t, network.SetDown(false)) }},
		outage{func() { network.SetRoundTrip(20 * time.Millisecond) }, func() { network.SetRoundTrip(0) }})
	return network.Addrs()[0]
}

// initialize tries again, because a busy machine may need longer for a connection than it may take.
func initialize(t *testing.T, lk *redlock.Locker) {
	await.Success(t, patience, redlock.ErrNoQuorum, func() error {
		_, err := lk.Init(t.Context(), &redlock.InitOptions{Force: true})
		return err
	})
}
