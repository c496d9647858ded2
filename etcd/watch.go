package etcd

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// ownWatchAfter spares brief claims the watch on their own key.
	ownWatchAfter = 200 * time.Millisecond
	// failedWatchRest keeps a claim from spinning if no watch works.
	failedWatchRest = 50 * time.Millisecond
)

// watch wakes a claim when a key has changed, or when the watch has failed. It is over then. It
// is never resumed: the claim reads again, and begins another.
type watch struct {
	key    string
	life   context.Context
	cancel context.CancelFunc
	begin  *time.Timer
}

func (w *watch) stop() {
	if w.life != nil {
		w.begin.Stop()
		w.cancel()
	}
}

// follow has w watch a key that was read at a revision, after a delay, unless it does so already.
func (w *watch) follow(c *claim, key string, read int64, delay time.Duration) {
	if w.key == key && w.life.Err() == nil {
		return
	}
	w.stop()
	ctx, cancel := context.WithCancel(context.Background())
	*w = watch{key, ctx, cancel, time.AfterFunc(delay, func() {
		if c.store.awaitChange(ctx, key, read, delay == 0) != nil {
			select {
			case <-time.After(failedWatchRest):
			case <-ctx.Done():
				return
			}
		}
		cancel()
		c.wake()
	})}
}

// awaitChange returns when a key has changed since it was read, or etcd has ended the watch.
//
// etcd takes up to 100 ms to catch up from a past revision. So an urgent watch begins at the
// present, and looks at the key if it may have missed something.
func (c *cluster) awaitChange(ctx context.Context, key string, read int64, urgent bool) error {
	l, err := c.current.get(ctx)
	if err != nil {
		return err
	}
	s, err := l.watches.get(ctx)
	if err != nil {
		return err
	}
	id := l.lastWatch.Add(1)
	create := &pb.WatchCreateRequest{Key: []byte(key), WatchId: id}
	if !urgent {
		create.StartRevision = read + 1
	}
	request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
	_, err = s.exchange(ctx, id, request, func(a *pb.WatchResponse) bool {
		return !a.Created || a.Canceled || urgent && a.Header.GetRevision() > read && !c.untouched(ctx, key, read)
	})
	go s.send(c.life, &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}})
	return err
}

// untouched reports whether a key is known to be as it was at a revision.
func (c *cluster) untouched(ctx context.Context, key string, read int64) bool {
	// The member that has begun the watch has all up to that moment, so no other is asked.
	answer, err := c.do(ctx, clientv3.OpGet(key, clientv3.WithSerializable()))
	return err == nil && len(answer.Get().Kvs) == 1 && answer.Get().Kvs[0].ModRevision <= read
}
