package nodemodel

import (
	"cmp"
	"slices"
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// The key of a shared lock holds SharedHolder instead of a lease, until its last reader expires.
// The readers are in a sorted set, scored by the expiry of their leases.

// readersKey returns the key of the readers' set, or "" if value is not that of a shared lock.
func (r *run) readersKey(value Value) string {
	switch strings.TrimPrefix(value.Text, brokenPrefix) {
	case protocol.SharedHolder:
		return r.call.Keys.Readers(r.op.Name)
	case protocol.SharedHolderV1:
		return r.call.Keys.ReadersV1(r.op.Name)
	}
	return ""
}

// addReader adds the reader id, or extends its lease, so that it lasts at least until end. record has the
// reader's token and owner, or is empty for an extension. It returns when the lease ends.
func (r *run) addReader(id string, end int64, record string) int64 {
	readers := r.call.Keys.Readers(r.op.Name)
	if _, held := r.value(); !held {
		r.node.Delete(readers) // earlier readers lost the lock when its key disappeared
		r.node.Delete(r.ownersKey())
		r.node.Set(r.key, Value{Text: protocol.SharedHolder})
	}
	end = max(int64(r.node.Score(readers, id)), end)
	r.node.SetScore(readers, id, uint64(end))
	if protocol.ParseRecord(record).Owner != "" {
		r.node.SetField(r.ownersKey(), id, record)
	}
	r.expireWithLastReader(readers)
	return end
}

// addTracedReader does the same as addReader, and stores the reader's trace. oldID is the id that the lease had.
func (r *run) addTracedReader(oldID, id string, end int64, record string) {
	old := r.readerTrace(oldID)
	end = r.addReader(id, end, record)
	if record == "" && old != nil {
		record = old.Record
	}
	t := r.nextTrace(old, id, cmp.Or(record, "0"), end)
	t.Expires = end
	r.replaceTrace(old, t)
}

// removeReader reports whether id was among the readers.
func (r *run) removeReader(readers, id string) bool {
	r.node.expire(readers, r.now)
	isReader := r.node.deleteMember(readers, id)
	if isReader {
		r.forgetOwner(id)
		r.expireWithLastReader(readers)
	}
	return isReader
}

// expireWithLastReader removes expired readers, and makes the lock expire with the last reader.
func (r *run) expireWithLastReader(readers string) {
	for _, expired := range r.node.ordered(readers)[:r.node.rank(readers, "", uint64(r.ms()))] {
		r.forgetOwner(expired)
	}
	r.node.deleteBelow(readers, uint64(r.ms()))
	ids := r.node.ordered(readers)
	if len(ids) == 0 {
		r.node.Delete(r.key)
		r.node.Delete(r.ownersKey())
		r.node.Delete(r.writerTraceKey())
		return
	}
	value, _ := r.value()
	// A server immediately deletes a key whose expiry is set to the current millisecond.
	value.Expires = max(int64(r.node.Score(readers, ids[len(ids)-1])), r.ms()+1)
	r.node.Set(r.key, value)
	r.node.SetExpiry(readers, value.Expires)
	r.node.SetExpiry(r.ownersKey(), value.Expires)
}

// countReaders returns how many readers have not expired.
func (r *run) countReaders(readers string) int {
	return len(r.node.ordered(readers)) - r.node.rank(readers, "", uint64(r.ms()))
}

// cutReaders shortens the leases of all readers to end.
func (r *run) cutReaders(readers string, end int64) {
	for _, id := range slices.Clone(r.node.ordered(readers)) {
		r.node.SetScore(readers, id, min(r.node.Score(readers, id), uint64(end)))
	}
	r.node.SetExpiry(readers, end)
	r.node.SetExpiry(r.ownersKey(), end)
}
