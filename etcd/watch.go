package etcd

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/internal/shared/wait"
)

const (
	// ownWatchDelay postpones the watch on a claim's own key, so that short-lived claims never need one.
	ownWatchDelay = 200 * time.Millisecond
	// failedWatchDelay keeps claims from spinning if no watch works, and spaces the probes of an outage.
	failedWatchDelay = 200 * time.Millisecond
)

// watch wakes a claim when a key has changed, or when the watch has failed. It fires once and is never resumed: the
// claim reads the queue again and starts a new watch.
type watch struct {
	key     string
	lifeCtx context.Context
	cancel  context.CancelFunc
	begin   *time.Timer
}

func (w *watch) stop() {
	if w.lifeCtx != nil {
		w.begin.Stop()
		w.cancel()
	}
}

// over reports whether a watch was begun, and has ended.
func (w *watch) over() bool { return w.lifeCtx != nil && w.lifeCtx.Err() != nil }

// follow makes w watch key, unless it does so already. After delay it runs await, and then wakes the claim.
func (w *watch) follow(key string, delay time.Duration, await func(context.Context), wake func()) {
	if w.key == key && !w.over() {
		return
	}
	w.stop()
	ctx, cancel := context.WithCancel(context.Background())
	*w = watch{key, ctx, cancel, time.AfterFunc(delay, func() {
		await(ctx)
		if ctx.Err() == nil {
			cancel()
			wake()
		}
	})}
}

// watchOwn wakes the claim when its key has changed since it was read. If the watch fails, the claim is woken only
// when the store answers again, because a holder can do nothing about an outage.
func (c *claim) watchOwn(read int64) {
	s, key := c.store, c.place.key
	c.own.follow(key, ownWatchDelay, func(ctx context.Context) {
		err := s.watch(ctx, &pb.WatchCreateRequest{Key: []byte(key), StartRevision: read + 1}, endsWatch)
		if err != nil && ctx.Err() == nil {
			_, _ = s.recovery.get(ctx)
		}
	}, c.wake)
}

// watchBlocker wakes the claim when a key that was read is gone. If the watch fails it is woken
// too, so that its caller learns of an outage.
//
// etcd takes up to 100 ms to catch up from a past revision. So this watch begins at the present,
// and looks at the key if it may have missed something.
func (c *claim) watchBlocker(p place, read int64) {
	s := c.store
	c.blocker.follow(p.key, 0, func(ctx context.Context) {
		deletes := &pb.WatchCreateRequest{Key: []byte(p.key), Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}}
		err := s.watch(ctx, deletes, func(a *pb.WatchResponse) bool {
			if endsWatch(a) {
				return true
			}
			mayHaveMissed := a.Header.GetRevision() != read
			return mayHaveMissed && !s.keyExists(ctx, p)
		})
		if err != nil {
			wait.Sleep(ctx, failedWatchDelay)
			return
		}
		c.blockerLeft.Store(true)
	}, c.wake)
}

// endsWatch reports whether an answer carries a change, or ends the watch.
func endsWatch(a *pb.WatchResponse) bool { return !a.Created || a.Canceled }

// watch is watchStream.watch on the current link.
func (c *cluster) watch(ctx context.Context, create *pb.WatchCreateRequest, final func(*pb.WatchResponse) bool) error {
	l, err := c.currentLink(ctx)
	if err != nil {
		return err
	}
	s, err := l.watches.get(ctx)
	if err != nil {
		return err
	}
	return s.watch(ctx, create, final)
}

// keyExists reports whether a key is known to exist. The read is linearizable, because a grpc-proxy answers other
// reads from its cache.
func (c *cluster) keyExists(ctx context.Context, p place) bool {
	answer, err := c.do(ctx, clientv3.OpGet(p.key, clientv3.WithKeysOnly()))
	return err == nil && len(answer.Get().Kvs) == 1 && answer.Get().Kvs[0].CreateRevision == p.created
}

// recovered is the result of one wait for the store. It always counts as ended, so the next failure starts a new
// wait.
type recovered struct{}

func (recovered) ended() bool { return true }

// awaitAnswer returns after a back-off, once the store has answered a request.
func (c *cluster) awaitAnswer() (recovered, error) {
	for wait.Sleep(c.lifeCtx, failedWatchDelay) {
		ctx, cancel := context.WithTimeout(c.lifeCtx, connectTimeout)
		_, err := c.do(ctx, clientv3.OpGet(c.prefix+"probe"))
		cancel()
		if answered(err) {
			break
		}
	}
	return recovered{}, nil
}

// sleep reports whether d has passed before ctx has ended.
