package quorum

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testutil/testaid"
)

// restartingServer is nodes that restart together.
type restartingServer struct {
	*memCluster
	// deniesLogins is set while the server lacks the clients' user.
	deniesLogins atomic.Bool
}

// longLeases keep renewals, which would redial too, out of an outage.
var longLeases = Config{MaxTTL: 10 * time.Minute, ConnectWait: time.Minute}

func newRestartingServer(t *testing.T) *restartingServer { return newRestartingServers(t, 1) }

func newRestartingServers(t *testing.T, n int) *restartingServer {
	return &restartingServer{memCluster: newBlankNodes(t, n)}
}

type denyingNode struct {
	Node
	server *restartingServer
}

func (n denyingNode) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	if n.server.deniesLogins.Load() {
		return protocol.HelloReply{}, &protocol.CallError{Denied: true, Err: errors.New("WRONGPASS invalid username-password pair")}
	}
	return n.Node.Hello(ctx, h)
}

func (s *restartingServer) open() idleProcess {
	hellos := new(atomic.Int64)
	b := s.openWith(new(longLeases), func(_ int, n *memnode.Client) Node {
		return denyingNode{distantNode{helloCountingNode{n, hellos}}, s}
	})
	return idleProcess{b, hellos}
}

// declare initialises the new nodes.
func (s *restartingServer) declare() {
	if err := s.open().Init(s.t.Context(), backend.InitOptions{Force: true})[0].Err; err != nil {
		s.t.Errorf("Init: %v", err)
	}
}

func (s *restartingServer) closeConnections() {
	s.nodes[0].Down(true)
	s.nodes[0].Down(false)
}

func (s *restartingServer) returnEmpty() {
	s.onEachNode(func(n *memnode.Node) {
		n.Restart(false)
		n.Down(false)
	})
}

func (s *restartingServer) hold(p idleProcess) contract.Lease {
	return s.acquire(p.Backend, contract.Request{Name: "x", TTL: longLeases.MaxTTL})
}

// wantHolderBack restarts the server empty after an outage, and checks that the holder has recorded that loss within d.
func (s *restartingServer) wantHolderBack(outage, d time.Duration) {
	s.onEachNode(func(n *memnode.Node) { n.Down(true) })
	time.Sleep(outage)
	s.returnEmpty()
	time.Sleep(d)
	if !slices.ContainsFunc(s.nodes, func(n *memnode.Node) bool { _, _, ok := n.Get("redlock:lost"); return ok }) {
		s.t.Errorf("%v after an outage of %v, no node has the record of the loss, want the holder to be back", d, outage)
	}
}

func TestHoldersReachARestartedServerPromptly(t *testing.T) {
	testaid.Long(t, "it simulates many restarts")
	for seed := range uint64(360) {
		synctest.Test(t, func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			upTo := func(d time.Duration) time.Duration { return time.Duration(rnd.Int64N(int64(d) + 1)) }
			s := newRestartingServers(t, []int{1, 3, 3}[seed/120])
			s.declare()
			s.hold(s.open())
			if seed >= 240 { // the holder is in no hurry while only one of three is down
				s.nodes[0].Down(true)
			}
			time.Sleep(upTo(time.Minute))
			outage := []time.Duration{0, upTo(time.Second), upTo(20 * time.Second), 20 * time.Second}[seed%4]
			s.wantHolderBack(outage, time.Second)
		})
	}
}

func TestAHolderRetriesARefusedLoginInTime(t *testing.T) {
	for i := range time.Duration(20) {
		synctest.Test(t, func(t *testing.T) {
			s := newRestartingServer(t)
			s.declare()
			s.hold(s.open())
			refusal := (i + 1) * 100 * time.Millisecond
			s.deniesLogins.Store(true)
			time.AfterFunc(refusal, func() { s.deniesLogins.Store(false) })
			s.wantHolderBack(0, refusal+time.Second)
		})
	}
}

func TestClosedIdleConnectionsDoNotDelayAHolder(t *testing.T) {
	for _, acquiresLate := range []bool{false, true} {
		t.Run(fmt.Sprint("acquires after the last close: ", acquiresLate), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRestartingServer(t)
				s.declare()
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
				s.wantHolderBack(time.Second, time.Second)
			})
		})
	}
}

func TestAHoldersRedialsEndWithItsLeases(t *testing.T) {
	for name, end := range map[string]func(*restartingServer, contract.Lease){
		"release": func(s *restartingServer, l contract.Lease) {
			s.nodes[0].Down(false) // a release that failed would be retried until the lease expires
			time.Sleep(time.Second)
			if err := l.Release(s.t.Context()); err != nil {
				s.t.Fatal(err)
			}
			s.nodes[0].Down(true)
			time.Sleep(time.Minute) // lets the back-off grow, well before the lease would have expired
		},
		"expiry": func(*restartingServer, contract.Lease) { time.Sleep(2 * longLeases.MaxTTL) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRestartingServer(t)
				s.declare()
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
		s.declare()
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
		s.declare()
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
