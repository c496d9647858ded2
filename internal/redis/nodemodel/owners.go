package nodemodel

import (
	"cmp"
	"slices"

	"example.com/redlock/internal/redis/protocol"
)

// ownersKey returns the key of the hash with the readers' owner labels, and deletes the hash if it has expired.
func (r *run) ownersKey() string {
	key := r.call.Keys.ReaderOwners(r.op.Name)
	r.node.expire(key, r.now)
	return key
}

func (r *run) forgetOwner(id string) {
	key := r.ownersKey()
	if entries, exists := r.node.hashes[key]; exists {
		delete(entries, id)
		if len(entries) == 0 {
			r.node.Delete(key)
		}
	}
}

// inspect describes the holder, and names the oldest readers if the operation asks for that.
func (r *run) inspect() protocol.Answer {
	a := r.found()
	if a.Code == protocol.Absent {
		return r.inspectAbsent()
	}
	if !r.op.NameReaders || a.Holder != protocol.SharedHolder {
		return a
	}
	stored := r.node.hashes[r.ownersKey()]
	ids := r.node.ordered(r.call.Keys.Readers(r.op.Name))
	var entries []readerEntry
	for _, id := range ids[len(ids)-a.Readers:] {
		entries = append(entries, readerEntry{id, protocol.ParseRecord(stored[id])})
	}
	a.Owner = listOwners(entries)
	return a
}

// readerEntry is a reader with its token and owner.
type readerEntry struct {
	id string
	protocol.Record
}

// listOwners returns the Answer.Owner for readers that are in the order of their expiry.
func listOwners(readers []readerEntry) string {
	examined := readers[:min(len(readers), protocol.MaxReadersExamined)]
	slices.SortFunc(examined, func(x, y readerEntry) int { return cmp.Or(cmp.Compare(x.Token, y.Token), cmp.Compare(x.id, y.id)) })
	var owners []string
	for _, reader := range examined {
		if reader.Owner != "" && len(owners) < protocol.MaxReaderOwners {
			owners = append(owners, reader.Owner)
		}
	}
	return protocol.FormatReaderOwners(owners)
}
