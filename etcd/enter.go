package etcd

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// enter writes the claim's key, and returns the queue. The second lease is granted only when the
// name has turned out to be in use.
func (c *claim) enter(ctx context.Context) (view, error) {
	if !c.request.NoWait && c.kind() == kindExclusive {
		releasePermit, err := c.store.contenders.admit(ctx, c)
		if err != nil {
			return view{}, err
		}
		c.releasePermit = releasePermit
		defer releasePermit()
	}
	placeTTL := min(c.request.TTL, waitingTTL)
	if c.lease.id == 0 {
		c.lease = c.store.idle.take(c.request.TTL)
	}
	if c.waiting.id == 0 && !c.request.NoWait {
		c.waiting = c.store.idle.take(placeTTL)
	}
	for {
		if err := c.store.ensureLease(ctx, &c.lease, c.request.TTL); err != nil {
			return view{}, err
		}
		c.registerKey()
		v, err := c.putKey(ctx, placeTTL)
		if !errors.Is(err, errExpired) {
			return v, err
		}
		c.reset() // a lease has ended in the pool, or during an outage: no place is lost
	}
}

// putKey writes the key as a holder's or a waiter's. To test whether the name is free, every member loads all keys of
// the queue. So a claim that will almost certainly have to wait skips that test.
func (c *claim) putKey(ctx context.Context, placeTTL time.Duration) (view, error) {
	if c.request.NoWait || !c.store.contenders.many(c.dir) {
		v, err := c.tryPutKey(ctx)
		if err != nil || !c.mustQueue(v) {
			return v, err
		}
	}
	return c.putWaitingKey(ctx, placeTTL)
}

// mustQueue reports whether the claim still has to write its key after tryPutKey has returned v. A claim with NoWait
// does so only if nothing in v blocks it.
func (c *claim) mustQueue(v view) bool {
	if c.place.created != 0 {
		return false
	}
	return !c.request.NoWait || v.blocker(len(v.claims), c.kind()) == nil
}

// tryPutKey writes the key under the claim's lease if the queue is empty, or if a reader finds only readers.
// Otherwise it writes the key under the waiting lease, if the claim has one.
func (c *claim) tryPutKey(ctx context.Context) (view, error) {
	key, r := keyFor(c.dir, c.lease.id), c.record()
	hold := []clientv3.Op{r.put(key, c.lease.id)}
	var ifOccupied []clientv3.Op
	if c.waiting.id != 0 {
		ifOccupied = []clientv3.Op{c.waitingPutOp(key)}
	}
	if r.Kind == kindShared {
		ifOccupied = []clientv3.Op{clientv3.OpTxn(onlyReaders(c.dir), hold, ifOccupied)}
	}
	if len(ifOccupied) > 0 { // an earlier request may have written the key
		ifOccupied = []clientv3.Op{clientv3.OpTxn([]clientv3.Cmp{createdAt(key, 0)}, ifOccupied, nil)}
	}
	get := getIfShort(c.dir)
	if c.waiting.id == 0 && !c.request.NoWait && r.Kind != kindShared { // the queue is read when the key is in it
		get = clientv3.OpGet(key)
	}
	answer, err := c.store.do(ctx, clientv3.OpTxn([]clientv3.Cmp{createdAt(c.dir, 0).WithPrefix()}, hold, append(ifOccupied, get)))
	if err != nil {
		return view{}, err
	}
	txn := answer.Txn()
	v, err := c.viewOf(ctx, txn)
	if txn.Succeeded {
		v.claims = []entry{{place{key, v.revision, c.lease.id}, r.Kind, nil, v.revision}}
	}
	c.recordPlace(v, key)
	return v, err
}

// putWaitingKey obtains a waiting lease, and writes the key under it.
func (c *claim) putWaitingKey(ctx context.Context, placeTTL time.Duration) (view, error) {
	if err := c.store.ensureLease(ctx, &c.waiting, placeTTL); err != nil {
		return view{}, err
	}
	key := keyFor(c.dir, c.lease.id)
	v, err := c.putAndRead(ctx, c.waitingPutOp(key), getIfShort(c.dir), createdAt(key, 0))
	c.recordPlace(v, key)
	if err == nil && c.place.created == 0 { // the key has gone between its write and the read of a long queue
		err = errExpired
	}
	return v, err
}

func (c *claim) waitingPutOp(key string) clientv3.Op {
	r := c.record()
	r.Queued = true
	return r.put(key, c.waiting.id)
}

func (c *claim) recordPlace(v view, key string) {
	if i := v.index(key); i >= 0 {
		c.place = v.claims[i].place
	}
}

// putAndRead executes put and get if all conditions hold, and returns the queue either way.
func (c *claim) putAndRead(ctx context.Context, put, get clientv3.Op, conditions ...clientv3.Cmp) (view, error) {
	answer, err := c.store.do(ctx, clientv3.OpTxn(conditions, []clientv3.Op{put, get}, []clientv3.Op{getIfShort(c.dir)}))
	if err != nil {
		return view{}, err
	}
	return c.viewOf(ctx, answer.Txn())
}

// viewOf returns the keys that the last operation of a transaction has read, if it is a read. If the result is
// truncated, it reads the whole queue, together with the other claims that need it.
func (c *claim) viewOf(ctx context.Context, txn *clientv3.TxnResponse) (view, error) {
	found := txn.Responses[len(txn.Responses)-1].GetResponseRange()
	if found.GetMore() {
		if c.releasePermit != nil {
			c.releasePermit() // the next claims may then share this read
		}
		return c.store.queues.Read(ctx, c.dir)
	}
	return view{newQueue(c.dir, found.GetKvs()), txn.Header.Revision}, nil
}

// onlyReaders returns conditions that are true if every key below dir belongs to a reader.
func onlyReaders(dir string) []clientv3.Cmp {
	start := valuePrefix(kindShared)
	return []clientv3.Cmp{
		clientv3.Compare(clientv3.Value(dir), ">", start).WithPrefix(),
		clientv3.Compare(clientv3.Value(dir), "<", clientv3.GetPrefixRangeEnd(start)).WithPrefix(),
	}
}
