package nodemodel

import (
	"slices"
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// A shared name stores SharedHolder in place of a lease, until the last of its readers ends.
// The readers are in a sorted set, by the end of their leases.

// readersKey is the key of the readers that a value stands for, or empty.
func (r *run) readersKey(value Value) string {
	switch strings.TrimPrefix(value.Text, brokenPrefix) {
	case protocol.SharedHolder:
		return r.call.Keys.Readers(r.op.Name)
	case protocol.SharedHolderV1:
		return r.call.Keys.ReadersV1(r.op.Name)
	}
	return ""
}

// addReader lets id share the name until end at least.
func (r *run) addReader(id string, end int64) {
	readers := r.call.Keys.Readers(r.op.Name)
	if _, held := r.value(); !held {
		r.node.Delete(readers) // they lost the name with its key
		r.node.Set(r.key, Value{Text: protocol.SharedHolder})
	}
	r.node.SetScore(readers, id, max(r.node.Score(readers, id), uint64(end)))
	r.fitShared(readers)
}

// removeReader reports whether id was among the readers.
func (r *run) removeReader(readers, id string) bool {
	r.node.expire(readers, r.now)
	reads := r.node.deleteMember(readers, id)
	if reads {
		r.fitShared(readers)
	}
	return reads
}

// fitShared drops the readers that have expired, and makes the name end with the last one.
func (r *run) fitShared(readers string) {
	r.node.deleteBelow(readers, uint64(r.ms()))
	ids := r.node.ordered(readers)
	if len(ids) == 0 {
		r.node.Delete(r.key)
		return
	}
	value, _ := r.value()
	// A server deletes a key at once that is told to expire in this millisecond.
	value.Expires = max(int64(r.node.Score(readers, ids[len(ids)-1])), r.ms()+1)
	r.node.Set(r.key, value)
	r.node.SetEnd(readers, value.Expires)
}

// countReaders is how many readers have not expired.
func (r *run) countReaders(readers string) int {
	return len(r.node.ordered(readers)) - r.node.rank(readers, "", uint64(r.ms()))
}

// cutReaders shortens the leases of all readers to end.
func (r *run) cutReaders(readers string, end int64) {
	for _, id := range slices.Clone(r.node.ordered(readers)) {
		r.node.SetScore(readers, id, min(r.node.Score(readers, id), uint64(end)))
	}
	r.node.SetEnd(readers, end)
}
