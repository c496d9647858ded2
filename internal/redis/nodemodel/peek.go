package nodemodel

import (
	"slices"
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// peek answers a Queue that has a Peek.
func (n *Node) peek(q protocol.Queue, now int64) *protocol.PeekReply {
	r := &protocol.PeekReply{Taken: n.takenSlots(q.Keys, q.Peek.Slots, now)}
	if lease, held := n.Get(q.Keys.Lease(q.Name), now); held {
		id := strings.TrimPrefix(lease.Text, brokenPrefix)
		r.Holder = id[:min(len(id), protocol.WaiterDigits)]
		r.Queued = 1
	}
	queue := q.Keys.Queue(q.Name)
	n.expire(queue, now)
	places := n.ordered(queue)
	front := places[:min(max(q.Most, 1), len(places))]
	holderPrefix, client := r.Holder+" ", " "+q.Peek.Client+" "
	seeksHolder := r.Holder != ""
	for _, place := range front {
		own := len(place) > protocol.WaiterDigits && strings.HasPrefix(place[protocol.WaiterDigits:], client)
		if seeksHolder && strings.HasPrefix(place, holderPrefix) {
			seeksHolder = false
			if own {
				r.Own = slices.Insert(r.Own, 0, 0)
			}
			continue
		}
		if own {
			r.Own = append(r.Own, r.Queued)
		}
		r.Queued++
	}
	r.Queued += len(places) - len(front)
	return r
}

func (n *Node) takenSlots(keys protocol.Keyspace, slots []string, now int64) []bool {
	mayBeKept := !keys.Plain && n.exists(keys.KeptIndex(), now)
	taken := make([]bool, len(slots))
	for i, name := range slots {
		taken[i] = n.exists(keys.Lease(name), now) || mayBeKept && n.exists(keys.Kept(name), now)
	}
	return taken
}
