package etcd

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/internal/shared/contract"
)

// keysPerSlot is how many keys of a slot Peek reads. One is not enough, because it may belong to a nested lock name.
const keysPerSlot = 4

// Peek implements driver.Store. It reads values too, because only its value tells a minimum hold from a claim.
func (s *store) Peek(ctx context.Context, r contract.PeekRequest) (contract.PeekResult, error) {
	gets := []clientv3.Op{getAll(s.dir(r.Entrance))}
	for _, name := range r.Slots {
		gets = append(gets, clientv3.OpGet(s.dir(name), clientv3.WithPrefix(), clientv3.WithLimit(keysPerSlot)))
	}
	results, err := s.readFirstBeforeRest(ctx, gets)
	if err != nil {
		return contract.PeekResult{}, err
	}
	entrance := newQueue(s.dir(r.Entrance), results[0].GetResponseRange().GetKvs())
	found := contract.PeekResult{Slots: make([]contract.SlotState, len(r.Slots)), Queued: len(entrance.claims)}
	for position, e := range entrance.claims {
		if _, own := s.ownKeys.Load(e.key); own {
			found.Own = append(found.Own, position)
		}
	}
	for i, name := range r.Slots {
		found.Slots[i] = newQueue(s.dir(name), results[i+1].GetResponseRange().GetKvs()).slotState()
	}
	return found, nil
}

func (q queue) slotState() contract.SlotState {
	kept := q.kept != nil && !q.hasEndedHold()
	if kept || len(q.claims) > 0 {
		return contract.SlotTaken
	}
	return contract.SlotFree
}

// readFirstBeforeRest returns results of which none is older than the first. It sends all batches at once, and
// repeats a batch only if etcd has answered it at an earlier revision.
func (c *cluster) readFirstBeforeRest(ctx context.Context, gets []clientv3.Op) ([]result, error) {
	results := make([]result, len(gets))
	batches := slices.Collect(slices.Chunk(gets, batchSize))
	answers := slices.Collect(slices.Chunk(results, batchSize))
	read := func(ctx context.Context, i int) error {
		copy(answers[i], c.readAll(ctx, batches[i]))
		for _, r := range answers[i] {
			if r.err != nil {
				return r.err
			}
		}
		return nil
	}
	if err := parallel(ctx, len(batches), fanOut, read); err != nil {
		return nil, err
	}
	first := results[0]
	isOlder := func(r result) bool { return r.header.GetRevision() < first.header.GetRevision() }
	err := parallel(ctx, len(batches), fanOut, func(ctx context.Context, i int) error {
		if !slices.ContainsFunc(answers[i], isOlder) {
			return nil
		}
		return read(ctx, i)
	})
	results[0] = first // the first batch may have been repeated too, if readAll had to split it
	return results, err
}

// registerKey adds the claim's key to store.ownKeys. It comes before the write, because a Peek may see the key before
// the claim gets its answer.
func (c *claim) registerKey() {
	c.unregisterKey()
	c.registeredKey = keyFor(c.dir, c.lease.id)
	c.store.ownKeys.Store(c.registeredKey, c)
}

// unregisterKey undoes registerKey, unless a later claim has got the same lease, and so the same key.
func (c *claim) unregisterKey() { c.store.ownKeys.CompareAndDelete(c.registeredKey, c) }
