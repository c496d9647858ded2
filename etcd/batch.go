package etcd

import (
	"context"
	"errors"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// batchSize stays below etcd's default --max-txn-ops of 128, which counts nested operations too.
	batchSize = 100
	// renewalBatches is how many batches of renewals may be in flight.
	renewalBatches = 16
	// streamSize is how many keep-alives share a stream.
	streamSize = 5
	// deleteBatches is how many batches of deletes may be in flight. It is small, so that deletes share a
	// transaction.
	deleteBatches = 2
)

// result is the answer to one operation of a batch.
type result struct {
	*pb.ResponseOp
	header *pb.ResponseHeader
	err    error
}

// doAll sends operations in one transaction. If etcd refuses it because of its size or the permissions of one key,
// doAll retries each half, so that no operation fails because of another.
func (c *cluster) doAll(ctx context.Context, ops []clientv3.Op) []result {
	answer, err := send(ctx, c, func(ctx context.Context, l *link) (clientv3.OpResponse, error) {
		return l.kv.Do(ctx, clientv3.OpTxn(nil, ops, nil))
	})
	if half := len(ops) / 2; half > 0 && isAny(err, rpctypes.ErrTooManyOps, rpctypes.ErrPermissionDenied) {
		first := make(chan []result)
		go func() { first <- c.doAll(ctx, ops[:half]) }()
		second := c.doAll(ctx, ops[half:])
		return append(<-first, second...)
	}
	results := make([]result, len(ops))
	for i := range results {
		results[i].err = err
		if err == nil {
			results[i].ResponseOp = answer.Txn().Responses[i]
			results[i].header = answer.Txn().Header
		}
	}
	return results
}

// readAll is doAll for reads. It sends them individually if a full server refuses all transactions, as etcd 3.4.16
// does.
func (c *cluster) readAll(ctx context.Context, gets []clientv3.Op) []result {
	results := c.doAll(ctx, gets)
	var all sync.WaitGroup
	for i := range results {
		if !errors.Is(results[i].err, rpctypes.ErrNoSpace) {
			continue
		}
		all.Go(func() {
			answer, err := c.do(ctx, gets[i])
			found := (*pb.RangeResponse)(answer.Get())
			op := &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: found}}
			results[i] = result{op, found.GetHeader(), err}
		})
	}
	all.Wait()
	return results
}

// deleteAll sends a batch of store.deletes.
func (c *cluster) deleteAll(ctx context.Context, deletes []clientv3.Op) ([]result, error) {
	return c.doAll(ctx, deletes), nil
}

// deleteIf deletes a key if all conditions hold, and reports whether they did.
func (s *store) deleteIf(ctx context.Context, key string, conditions ...clientv3.Cmp) (bool, error) {
	r, err := s.deletes.Do(ctx, clientv3.OpTxn(conditions, []clientv3.Op{clientv3.OpDelete(key)}, nil))
	if err != nil {
		return false, err
	}
	return r.GetResponseTxn().GetSucceeded(), r.err
}
