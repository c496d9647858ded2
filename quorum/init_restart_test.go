package quorum

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/memnode"
)

// restartingServer is nodes that restart together, and whose clients see their uptime, which a memnode does not report.
type restartingServer struct {
	*memCluster
	startedAt atomic.Pointer[time.Time]
	// hiddenFor is how long the server has run when clients can reach it again, as behind a health check.
	hiddenFor time.Duration
	// deniesLogins is set while the server lacks the clients' user.
	deniesLogins atomic.Bool
}

// longLeases keep renewals, which would redial too, out of an outage.
var longLeases = Config{MaxTTL: 10 * time.Minute, ConnectWait: time.Minute}

func newRestartingServer(t *testing.T) *restartingServer { return newRestartingServers(t, 1) }

func newRestartingServers(t *testing.T, n int) *restartingServer {
	s := &restartingServer{memCluster: newBlankNodes(t, n)}
	s.startedAt.Store(new(time.Now()))
	return s
}

type uptimeNode struct {
	Node
	server *restartingServer
}

func (n uptimeNode) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	if n.server.deniesLogins.Load() {
		return protocol.HelloReply{}, &protocol.CallError{Denied: true, Err: errors.New("WRONGPASS invalid username-password pair")}
	}
	r, err := n.Node.Hello(ctx, h)
	r.JustStarted = err == nil && time.Since(*n.server.startedAt.Load()) < protocol.StartupPeriod
	return r, err
}

func (s *restartingServer) open() idleProcess {
	hellos := new(atomic.Int64)
	b := s.openWith(new(longLeases), func(_ int, n *memnode.Client) Node {
		return uptimeNode{distantNode{helloCountingNode{n, hellos}}, s}
	})
	return idleProcess{b, hellos}
}

// init runs Init in a new process, and returns how long that took.
func (s *restartingServer) init(ctx context.Context, o backend.InitOptions) time.Duration {
	began := time.Now()
	if err := s.open().Init(ctx, o)[0].Err; err != nil {
		s.t.Errorf("Init: %v", err)
	}
	return time.Since(began)
}

func (s *restartingServer) closeConnections() {
	s.nodes[0].Down(true)
	s.nodes[0].Down(false)
}

func (s *restartingServer) returnEmpty() {
	s.startedAt.Store(new(time.Now().Add(-s.hiddenFor)))
	s.onEachNode(func(n *memnode.Node) {
		n.Restart(false)
		n.Down(false)
	})
}

func (s *restartingServer) hold(p idleProcess) backend.Lease {
	return s.acquire(p.Backend, backend.Request{Name: "x", TTL: longLeases.MaxTTL})
}

// wantHolderBeforeInit restarts the server empty. A start-up script runs init and asks for the held lock. It starts
// at initAt, counted from the server's return.
func (s *restartingServer) wantHolderBeforeInit(outage, initAt time.Duration) {
	s.onEachNode(func(n *memnode.Node) { n.Down(true) })
	time.AfterFunc(outage, s.returnEmpty)
	time.Sleep(outage + initAt)
	s.init(s.t.Context(), backend.InitOptions{})
	_, err := s.open().Acquire(s.t.Context(), backend.Request{Name: "x", TTL: time.Second, Wait: time.Second})
	if !errors.Is(err, backend.ErrQuarantined) {
		s.t.Errorf("after an outage of %v, with init at %v: got %v, want ErrQuarantined", outage, initAt, err)
	}
}

func TestHoldersReachARestartedServerBeforeInit(t *testing.T) {
	for seed := range uint64(360) {
		synctest.Test(t, func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			upTo := func(d time.Duration) time.Duration { return time.Duration(rnd.Int64N(int64(d) + 1)) }
			s := newRestartingServers(t, []int{1, 3, 3}[seed/120])
			s.init(t.Context(), backend.InitOptions{})
			s.hold(s.open())
			if seed >= 240 { // the holder is in no hurry while only one of three is down
				s.nodes[0].Down(true)
			}
			time.Sleep(upTo(time.Minute))
			outage := []time.Duration{0, upTo(time.Second), upTo(20 * time.Second), 20 * time.Second}[seed%4]
			s.wantHolderBeforeInit(outage, []time.Duration{-upTo(outage), 0, upTo(4 * time.Second)}[seed%3])
		})
	}
}

func TestInitThatHasSeenTheOutageWaitsWhateverTheUptime(t *testing.T) {
	for i := range time.Duration(20) {
		synctest.Test(t, func(t *testing.T) {
			s := newRestartingServer(t)
			s.hiddenFor = time.Minute
			s.init(t.Context(), backend.InitOptions{})
			s.hold(s.open())
			s.wantHolderBeforeInit(10*time.Second+i*37*time.Millisecond, -time.Second)
		})
	}
}

func TestAHolderRetriesARefusedLoginInTime(t *testing.T) {
	for i := range time.Duration(20) {
		synctest.Test(t, func(t *testing.T) {
			s := newRestartingServer(t)
			s.init(t.Context(), backend.InitOptions{})
			s.hold(s.open())
			refusal := (i + 1) * 100 * time.Millisecond
			s.deniesLogins.Store(true)
			time.AfterFunc(refusal, func() { s.deniesLogins.Store(false) })
			s.wantHolderBeforeInit(0, refusal+time.Millisecond)
		})
	}
}

func TestClosedIdleConnectionsDoNotDelayAHolder(t *testing.T) {
	for _, acquiresLate := range []bool{false, true} {
		t.Run(fmt.Sprint("acquires after the last close: ", acquiresLate), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRestartingServer(t)
				s.init(t.Context(), backend.InitOptions{})
				p := s.open()
				l := s.hold(p)
				if acquiresLate {
					_ = l.Release(t.Context())
				}
				for range 8 { // the spacing of the hellos grows to a minute
					time.Sleep(20 * time.Second)
					s.closeConnections()
				}
				time.Sleep(10 * time.Millisecond)
				if acquiresLate {
					s.hold(p)
				}
				time.Sleep(time.Second)
				s.wantHolderBeforeInit(time.Second, 0)
			})
		})
	}
}

func TestAHoldersRedialsEndWithItsLeases(t *testing.T) {
	for name, end := range map[string]func(*restartingServer, backend.Lease){
		"release": func(s *restartingServer, l backend.Lease) {
			s.nodes[0].Down(false) // a release that failed would be retried until the lease expires
			time.Sleep(time.Second)
			if err := l.Release(s.t.Context()); err != nil {
				s.t.Fatal(err)
			}
			s.nodes[0].Down(true)
			time.Sleep(time.Minute) // lets the back-off grow, well before the lease would have expired
		},
		"expiry": func(*restartingServer, backend.Lease) { time.Sleep(2 * longLeases.MaxTTL) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRestartingServer(t)
				s.init(t.Context(), backend.InitOptions{})
				p := s.open()
				l := s.hold(p)
				wantHellosInAMinute := func(least, most int64) {
					t.Helper()
					p.hellos.Store(0)
					time.Sleep(time.Minute)
					if got := p.hellos.Load(); got < least || got > most {
						t.Errorf("%d hellos in a minute, want %d to %d", got, least, most)
					}
				}
				s.nodes[0].Down(true)
				wantHellosInAMinute(235, 330)
				end(s, l)
				wantHellosInAMinute(11, 17)
			})
		})
	}
}

func TestAHoldersRefusedLoginsEndWithItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRestartingServer(t)
		s.init(t.Context(), backend.InitOptions{})
		p := s.open()
		s.hold(p)
		s.deniesLogins.Store(true)
		s.closeConnections()
		time.Sleep(2 * longLeases.MaxTTL)
		p.hellos.Store(0)
		s.deniesLogins.Store(false)
		time.Sleep(time.Hour)
		if got := p.hellos.Load(); got > 0 {
			t.Errorf("%d hellos after the lease has ended, want none", got)
		}
		s.wantLockAtOnce(p.Backend)
	})
}

// The hellos that a holder has sent early must not postpone those that follow its lease.
func TestAFormerHolderStillNoticesARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRestartingServer(t)
		s.init(t.Context(), backend.InitOptions{})
		p := s.open()
		l := s.hold(p)
		for range 1000 {
			s.closeConnections()
			time.Sleep(time.Second)
		}
		_ = l.Release(t.Context())
		s.returnEmpty()
		time.Sleep(maxIdleSpacing + 2*longLeases.MaxTTL)
		s.wantLockAtOnce(p.Backend)
	})
}

func TestInitWaitsOnlyOnAnEmptyServerThatHasJustStarted(t *testing.T) {
	for name, c := range map[string]struct {
		uptime, deadline, want time.Duration
		force, initialised     bool
	}{
		"new":            {deadline: time.Hour, want: time.Second},
		"short deadline": {deadline: time.Second, want: time.Second / 2},
		"older":          {deadline: time.Hour, uptime: protocol.StartupPeriod},
		"forced":         {deadline: time.Hour, force: true},
		"initialised":    {deadline: time.Hour, initialised: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newRestartingServer(t)
			if c.initialised {
				s.init(t.Context(), backend.InitOptions{Force: true})
			}
			time.Sleep(c.uptime)
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			defer cancel()
			if took := s.init(ctx, backend.InitOptions{Force: c.force}); (took - c.want).Abs() > 5*time.Millisecond {
				t.Errorf("%s: Init took %v, want %v", name, took, c.want)
			}
			s.wantLockAtOnce(s.open().Backend)
		})
	}
}

func TestAnInterruptedWaitDeclaresNothing(t *testing.T) {
	for _, closes := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newRestartingServer(t)
			p := s.open()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.AfterFunc(100*time.Millisecond, func() {
				if closes {
					_ = p.Close(t.Context())
				}
				cancel()
			})
			began := time.Now()
			err := p.Init(ctx, backend.InitOptions{})[0].Err
			guard, _, _ := s.nodes[0].Get("redlock:node")
			if took := time.Since(began); err == nil || took > 200*time.Millisecond || protocol.Heeded(guard).Conf != protocol.NoConf {
				t.Errorf("Close %v: Init returned %v after %v, and the guard is %q", closes, err, took, guard)
			}
		})
	}
}
