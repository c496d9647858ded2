//go:build linux

package postgres

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
)

// These tests use the real server in virtual time, which stands still while a goroutine reads from a socket. A
// connection of the store's own is read all the time, so a test must not sleep once such a connection works.

const (
	// These are from docs/promises.md.
	settling         = 20 * time.Second
	loginBudget      = 30
	connectionBudget = 100
)

// gateFault is what a gate does to a client.
type gateFault int32

const (
	passes gateFault = iota
	closesAtOnce
	closesAfterLogin
)

// gate stands in front of the server, and counts its connections, which must not ask for TLS. It must be started outside a bubble.
type gate struct {
	fault    atomic.Int32 // a gateFault
	accepted atomic.Int64
	// logins leaves out the cancel requests that pgx sends for a broken connection.
	logins atomic.Int64
}

// gated returns a copy of s that connects through a new gate.
func (s setup) gated() (setup, *gate) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	g, upstream := new(gate), s.address()
	var serving sync.WaitGroup
	serving.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			g.accepted.Add(1)
			serving.Go(func() { g.serve(client, upstream) })
		}
	})
	s.Cleanup(func() {
		s.must(l.Close())
		serving.Wait()
	})
	s.options.Logger = slog.New(slog.DiscardHandler)
	return s.at(strings.Replace(s.url, upstream, l.Addr().String(), 1)), g
}

func (g *gate) set(f gateFault) { g.fault.Store(int32(f)) }

// awaitLogin returns just after the next login.
func (g *gate) awaitLogin() {
	for before := g.logins.Load(); g.logins.Load() == before; {
		time.Sleep(10 * time.Millisecond)
	}
}

func (g *gate) serve(client net.Conn, address string) {
	defer client.Close()
	fault := gateFault(g.fault.Load())
	buffer := make([]byte, 64<<10)
	n, _ := client.Read(buffer)
	if !bytes.Contains(buffer[:n], []byte("user")) {
		return
	}
	g.logins.Add(1)
	if fault == closesAtOnce {
		return
	}
	upstream, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	var replies sync.WaitGroup
	defer replies.Wait()
	defer upstream.Close()
	replies.Go(func() {
		defer client.Close()
		_, _ = io.Copy(client, upstream)
	})
	for {
		_, _ = upstream.Write(buffer[:n]) // a failure ends the replies
		n, err = client.Read(buffer)
		if err != nil || gateFault(g.fault.Load()) != passes {
			return
		}
	}
}

// keepBusy begins a call every 100 ms, until stop is called.
func keepBusy(lk *redlock.Locker) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var calls sync.WaitGroup
	calls.Go(func() {
		for {
			calls.Go(func() { _, _ = lk.Acquire(ctx, "other", &redlock.AcquireOptions{MaxAttempts: 1}) })
			select {
			case <-time.After(100 * time.Millisecond):
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		calls.Wait()
	}
}

// closeAtOnce does not wait for the clean-ups, whose back-off needs virtual time.
func closeAtOnce(lk *redlock.Locker) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = lk.Close(ctx)
	time.Sleep(time.Minute)
}

// Faults: F104.
func TestLoginsOfABusyLockerStayWithinTheBudget(t *testing.T) {
	t.Parallel()
	testaid.Nightly(t, "it counts hundreds of logins in real time")
	base := newSetup(t)
	for constructor, open := range map[string]func(setup) *redlock.Locker{
		"Open":  func(s setup) *redlock.Locker { return s.at(s.url + "?sslmode=disable").open() },
		"New":   func(s setup) *redlock.Locker { return s.lockerOnPool(s.at(s.url + "?sslmode=disable").pool()) },
		"NewDB": func(s setup) *redlock.Locker { return s.lockerOn(s.database("pgx")) },
	} {
		for name, fault := range map[string]struct {
			gate gateFault
			user string
		}{
			"closes at once":         {gate: closesAtOnce},
			"closes after the login": {gate: closesAfterLogin},
			"is full":                {user: "CONNECTION LIMIT 0"},
			"refuses the user":       {user: "NOLOGIN"},
			"is read-only":           {user: "SET default_transaction_read_only = on"},
		} {
			t.Run(constructor+"/"+name, func(t *testing.T) {
				s := base.in(t)
				user, role := s.limited(noLimit)
				s.sql("ALTER USER " + role + " " + fault.user)
				user, g := user.gated()
				g.set(fault.gate)
				synctest.Test(t, func(t *testing.T) {
					lk := open(user.in(t))
					defer closeAtOnce(lk)
					defer keepBusy(lk)()
					time.Sleep(settling)
					g.accepted.Store(0)
					g.logins.Store(0)
					time.Sleep(time.Minute)
					connections, logins := g.accepted.Load(), g.logins.Load()
					t.Logf("%d connections and %d logins in a minute", connections, logins)
					if logins == 0 || logins > loginBudget || connections > connectionBudget {
						t.Errorf("want 1 to %d logins, and at most %d connections", loginBudget, connectionBudget)
					}
				})
			})
		}
	}
}

// Another call takes the login that the waiter's probe would have got, just before the server returns.
func TestTheRestDoesNotAddToTheIntervalOfTheProbes(t *testing.T) {
	t.Parallel()
	s, g := newSetup(t).gated()
	s.options.ConnectWait = time.Hour
	for phase := maxRest * 3 / 4; phase >= 0; phase -= maxRest / 4 {
		synctest.Test(t, func(t *testing.T) {
			s := s.in(t)
			g.set(closesAtOnce)
			lk := s.lockerOn(s.database("pgx"))
			defer closeAtOnce(lk)
			stop := keepBusy(lk)
			time.Sleep(time.Minute + phase)
			won := make(chan error, 1)
			go func() {
				_, err := lk.Acquire(t.Context(), fmt.Sprint("job", phase), nil)
				won <- err
			}()
			time.Sleep(settling)
			g.awaitLogin()
			stop()
			g.set(passes)
			returned := time.Now()
			s.must(<-won)
			if took := time.Since(returned); took > maxRest {
				t.Errorf("the waiter has its lock %v after the outage, want at most %v", took, maxRest)
			}
		})
	}
}

func TestRenewalsDoNotRest(t *testing.T) {
	t.Parallel()
	s, g := newSetup(t).gated()
	s.options.TTL = time.Minute
	synctest.Test(t, func(t *testing.T) {
		s := s.in(t)
		lk := s.lockerOn(s.database("pgx"))
		defer closeAtOnce(lk)
		lease := s.take(lk)
		g.set(closesAtOnce)
		defer keepBusy(lk)()
		time.Sleep(45 * time.Second)
		g.awaitLogin()
		g.set(passes)
		returned := time.Now()
		s.must(lease.Extend(t.Context()))
		if took := time.Since(returned); took > 2*maxRedial {
			t.Errorf("the lease is renewed %v after the outage, want at most %v", took, 2*maxRedial)
		}
	})
}

func TestAReadOnlyServerAnswersQueriesDuringTheRest(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	user, role := s.limited(noLimit)
	s.sql("ALTER USER " + role + " SET default_transaction_read_only = on")
	user.options.Logger = slog.New(slog.DiscardHandler)
	synctest.Test(t, func(t *testing.T) {
		s := user.in(t)
		db := s.database("pgx")
		db.SetMaxIdleConns(0) // a session stays read-only
		st := s.storeOn(db)
		lk, err := newLocker(st, s.config())
		s.must(err)
		defer closeAtOnce(lk)
		stop := keepBusy(lk)
		defer stop()
		time.Sleep(settling)
		for range 5 {
			time.Sleep(450 * time.Millisecond)
			_, err := lk.Inspect(t.Context(), "job")
			s.must(err)
		}

		stop()
		s.at(server.URL("postgres")).sql("ALTER USER " + role + " RESET ALL")
		time.Sleep(maxRest)
		s.take(lk)
		st.route.pool.update(func() { err = st.route.pool.failures.err })
		s.must(err) // a grant ends the series
	})
}

// An expired password stops further logins long before an outage takes the connection that still works.
func TestAnOutageIsDatedFromTheLastAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, old := &pool{demand: new(demand), links: 1}, &link{created: time.Now()}
		for range 60 {
			time.Sleep(time.Second)
			p.failures.add(time.Now(), errHungUp)
			p.failures.served(old)
		}
		if rest := time.Until(p.restEnd()); rest != maxRest {
			t.Errorf("a further login waits for %v, want %v", rest, maxRest)
		}
		time.Sleep(time.Second)
		p.links = 0
		p.failures.add(time.Now(), errHungUp)
		if rest, want := time.Until(p.restEnd()), restAfter(time.Second); rest != want {
			t.Errorf("the only login waits for %v, want %v", rest, want)
		}
	})
}
