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

// storeOwner stores the label of the reader id.
func (r *run) storeOwner(id, owner string) {
	r.node.SetField(r.ownersKey(), id, protocol.Record{Token: r.op.Token, Owner: owner}.Value())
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
	a := r.holder()
	if !r.op.NameReaders || a.Holder != protocol.SharedHolder {
		return a
	}
	entries := r.node.hashes[r.ownersKey()]
	entry := func(id string) protocol.Record { return protocol.ParseRecord(entries[id]) }
	ids := r.node.ordered(r.call.Keys.Readers(r.op.Name))
	unexpired := ids[len(ids)-a.Readers:]
	examined := unexpired[:min(len(unexpired), protocol.MaxReadersExamined)]
	byAge := func(x, y string) int { return cmp.Or(cmp.Compare(entry(x).Token, entry(y).Token), cmp.Compare(x, y)) }
	var owners []string
	for _, id := range slices.SortedFunc(slices.Values(examined), byAge) {
		if owner := entry(id).Owner; owner != "" && len(owners) < protocol.MaxReaderOwners {
			owners = append(owners, owner)
		}
	}
	a.Owner = protocol.FormatReaderOwners(owners)
	return a
}
