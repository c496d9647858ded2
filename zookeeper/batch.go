package zookeeper

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/internal/driver"
)

const (
	// batchSize keeps a transaction below 512 KiB, whatever the paths: see longestBase.
	batchSize = 128
	// These limit a session's batches in flight, not counting one unbatched operation.
	checksAtOnce  = 4
	deletesAtOnce = 1
)

var errBatchFailed = errors.New("an operation of the batch has failed")

// batch lets unrelated operations share a transaction.
type batch[Op any] struct {
	lifeCtx context.Context // the session's
	send    func(ops ...Op) error
	// callers counts the calls of do that are in progress.
	callers atomic.Int32
	batcher *driver.Batcher[Op, struct{}]
}

func newBatch[Op any](lifeCtx context.Context, atOnce int, send func(ops ...Op) error) *batch[Op] {
	together := func(_ context.Context, ops []Op) ([]struct{}, error) { return make([]struct{}, len(ops)), send(ops...) }
	return &batch[Op]{lifeCtx: lifeCtx, send: send, batcher: driver.NewBatcher(batchSize, atOnce, together)}
}

// do sends op and blocks, like any request of the client. A transaction stops at its first failure
// and reports nothing about the rest, so each operation is then retried individually. That takes
// one more round trip, however many fail.
func (b *batch[Op]) do(op Op) error {
	defer b.callers.Add(-1)
	callers := b.callers.Add(1)
	if callers == 1 { // a single operation saves the detour through another goroutine
		return b.send(op)
	}
	_, err := b.batcher.Do(b.lifeCtx, op)
	if errors.Is(err, errBatchFailed) {
		return b.send(op)
	}
	return err
}

// transact fails with errBatchFailed if the server has refused one of several operations.
func transact[Op any](conn *zk.Conn, ops []Op) error {
	untyped := make([]any, len(ops))
	for i, op := range ops {
		untyped[i] = op
	}
	results, err := conn.Multi(untyped...)
	if err != nil && len(results) > 1 {
		return errBatchFailed
	}
	return err
}

// sendChecks is a write that changes nothing.
func (s *session) sendChecks(ops ...*zk.CheckVersionRequest) error {
	return s.route.write(func() error { return transact(s.conn, ops) })
}

func (s *session) sendDeletes(ops ...*zk.DeleteRequest) error {
	if len(ops) == 1 {
		return s.conn.Delete(ops[0].Path, ops[0].Version)
	}
	return transact(s.conn, ops)
}

const anyVersion = -1

// check fails unless the node exists and has the version. It goes through the leader and a quorum.
func (s *session) check(path string, version int32) error {
	return s.checks.do(&zk.CheckVersionRequest{Path: path, Version: version})
}

// catchUp brings the member up to date with all earlier writes, including those whose reply was
// lost. It is not batched, because dir is often missing, which would fail the batch.
func (s *session) catchUp(dir string) error {
	return ignore(s.sendChecks(&zk.CheckVersionRequest{Path: dir, Version: anyVersion}), zk.ErrNoNode)
}

func (s *session) delete(path string) error {
	return s.deletes.do(&zk.DeleteRequest{Path: path, Version: anyVersion})
}
