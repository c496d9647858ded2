package zookeeper

import (
	"context"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/driver"
)

// watchFunc watches a link that owes answers, until stop is called.
type watchFunc func(*link) (stop func())

// unwatched is the watchFunc of a session that ends after a few requests.
func unwatched(*link) (stop func()) { return func() {} }

// newWatchFunc returns the watchFunc for one session of the pool.
func (s *store) newWatchFunc() watchFunc {
	var watchdog driver.Watchdog
	return func(l *link) func() { return watchdog.Watch(s.lifeCtx, watchedLink{s, l}) }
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
	_, err := withOwnSession(ctx, w.store, []string{w.link.member}, adminTTL, func(z *session) (any, error) {
		return nil, ignore(z.catchUp(z.base), zk.ErrNoAuth)
	})
	if err == nil && staysSilent() {
		w.link.cut()
	}
}
