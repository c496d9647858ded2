package zookeeper

import (
	"context"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/wait"
)

const (
	// probeTimeout allows for a slow dial, and for the handshake and the write after it.
	probeTimeout = 2 * dialTimeout
	// The back-off after a failed probe doubles from minProbeBackoff to maxProbeBackoff.
	minProbeBackoff = 50 * time.Millisecond
	maxProbeBackoff = 400 * time.Millisecond
)

// supervisor decides when a session gives up its link.
type supervisor interface {
	// watch watches a link that has unanswered requests, until stop is called.
	watch(*link) (stop func())
	// replace asks for a new link in place of l, for as long as needed returns true. candidates are the
	// members that are likely to accept a connection. It does not block.
	replace(l *link, candidates []string, needed func() bool)
}

// briefSupervisor is the supervisor of a session that ends after a few requests, and so has little to lose.
type briefSupervisor struct{}

func (briefSupervisor) watch(*link) (stop func()) { return func() {} }

func (briefSupervisor) replace(l *link, _ []string, needed func() bool) {
	if needed() {
		l.cut()
	}
}

// poolSupervisor is the supervisor of one session of the pool. It cuts a link only after a second session has
// worked, because a server at maxClientCnxns may never give the connection back. Below minTimeToProbe of validity,
// makeUpForHeartbeats bypasses the supervisor and cuts the link immediately.
type poolSupervisor struct {
	store    *store
	watchdog driver.Watchdog
}

func (p *poolSupervisor) watch(l *link) (stop func()) {
	return p.watchdog.Watch(p.store.lifeCtx, watchedLink{p.store, l})
}

// replace also stops when the client closes the link, after a silence of two thirds of the session timeout.
func (p *poolSupervisor) replace(l *link, candidates []string, needed func() bool) {
	if !needed() || !l.replacing.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer l.replacing.Store(false)
		for backoff := minProbeBackoff; needed() && !l.isClosed(); backoff = min(2*backoff, maxProbeBackoff) {
			if p.store.canWrite(p.store.lifeCtx, candidates) && needed() {
				l.cut()
				return
			}
			if !wait.Sleep(p.store.lifeCtx, backoff) {
				return
			}
		}
	}()
}

// canWrite probes the members, and reports whether a new session at one of them can write.
func (s *store) canWrite(ctx context.Context, members []string) bool {
	_, err := s.probeWrite(ctx, members)
	return err == nil
}

// probeWrite writes in a new session at one of the members, and returns the zxid of that write or a later one.
func (s *store) probeWrite(ctx context.Context, members []string) (zxid int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return withOwnSession(ctx, s, members, adminTTL, func(z *session) (int64, error) {
		err := ignore(z.catchUp(z.base), zk.ErrNoAuth)
		return z.route.lastZxid.Load(), err
	})
}

// watchedLink is a driver.Watched.
type watchedLink struct {
	store *store
	link  *link
}

func (w watchedLink) Received() uint64 { return w.link.received.Load() }

// Check writes through the same member, in a session of its own. A member answers writes in order, so
// this one cannot overtake a request that is waiting for the disk or the leader, as a read would.
func (w watchedLink) Check(ctx context.Context, staysSilent func() bool) {
	if w.store.canWrite(ctx, []string{w.link.member}) && staysSilent() {
		w.link.cut()
	}
}

// leaveIfSilent moves the session to another member if its own has been silent since the given time.
func (s *session) leaveIfSilent(since time.Time) {
	l := s.route.current()
	if l == nil {
		return
	}
	others := without(s.members, l.member)
	if len(others) == 0 { // a single host name may resolve to several members
		others = s.members
	}
	s.route.supervisor.replace(l, others, func() bool { return l.silentSince(since) })
}
