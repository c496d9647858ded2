package zookeeper

import (
	"cmp"
	"context"
	"slices"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/internal/shared/contract"
)

// Peek implements driver.Store.
func (s *store) Peek(ctx context.Context, r contract.PeekRequest) (contract.PeekResult, error) {
	return query(ctx, s, cmp.Or(r.TTL, adminTTL), func(z *session) (contract.PeekResult, error) {
		q, slots, err := z.readSemaphore(r)
		view := contract.PeekResult{Slots: slots, Queued: len(q)}
		for position, e := range q {
			if _, own := s.ownPrefixes.Load(e.prefix); own {
				view.Own = append(view.Own, position)
			}
		}
		return view, err
	})
}

// readSemaphore sends a sync, the read of the queue and the reads of the slots in that order, without waiting for
// replies in between. Unlike catchUp, a sync adds nothing to the servers' logs. It proves no quorum, and the
// leader answers it without first applying its own commits. A peek needs neither.
func (s *session) readSemaphore(r contract.PeekRequest) (q queue, slots []contract.SlotState, err error) {
	l := s.route.current()
	if l == nil {
		return nil, nil, zk.ErrConnectionClosed
	}
	dir := pathOf(s.base, r.Entrance)
	syncing := l.pipeline(opSync, dir, func() error {
		_, err := s.conn.Sync(dir)
		return err
	})
	reading := l.pipeline(opGetChildren2, dir, func() (err error) {
		q, err = s.readQueue(dir)
		return err
	})
	slots, err = s.readSlots(r.Slots)
	if err := cmp.Or(syncing.wait(), reading.wait(), err); err != nil {
		return nil, nil, err
	}
	// Another caller's sync is as good as ours, but the slots must come after our own read of the queue.
	if reading.mayBeOvertaken() {
		slots, err = s.readSlots(r.Slots)
	}
	if s.route.current() != l { // the next member has not received the sync
		return nil, nil, zk.ErrConnectionClosed
	}
	return q, slots, err
}

// readSlots lists the children of each slot. Their number is not enough, because nested lock names are children too.
func (s *session) readSlots(names []string) ([]contract.SlotState, error) {
	states := slices.Repeat([]contract.SlotState{contract.SlotFree}, len(names))
	return states, s.parallel(len(names), func(i int) error {
		l, err := s.list(pathOf(s.base, names[i]))
		if slices.ContainsFunc(l.nodes, func(node string) bool { return isEntry([]byte(node)) }) {
			states[i] = contract.SlotTaken
		}
		return err
	})
}
