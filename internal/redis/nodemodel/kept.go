package nodemodel

import (
	"strconv"

	"example.com/redlock/internal/redis/protocol"
)

// maxPrunedPerWrite is how many expired names one write removes from the index.
const maxPrunedPerWrite = 16

func (r *run) kept() bool { return r.node.exists(r.call.Keys.Kept(r.op.Name), r.now) }

// record reads the record of a kept name, or the mark of a freed one.
func (n *Node) record(key string, now int64) (protocol.Record, bool) {
	if !n.exists(key, now) {
		return protocol.Record{}, false
	}
	record := protocol.ParseRecord(n.strings[key].Text)
	record.Left = n.left(key, now)
	return record, true
}

func (r *run) recall() protocol.Answer {
	record, kept := r.node.record(r.call.Keys.Kept(r.op.Name), r.now)
	if !kept {
		return protocol.Answer{Code: protocol.Absent}
	}
	return protocol.Answer{Code: protocol.Held, Holder: protocol.KeptHolder, Token: record.Token, Owner: record.Owner, Remaining: record.Left}
}

func (r *run) keep() protocol.Answer {
	if !r.owns(r.op.ID) {
		return r.found()
	}
	// The lease is still held, so a larger token must predate a backward clock jump.
	for _, key := range []string{r.call.Keys.Kept(r.op.Name), r.call.Keys.Freed(r.op.Name)} {
		if record, _ := r.node.record(key, r.now); record.Token > r.op.Token {
			r.node.Delete(key)
		}
	}
	return r.copyRecord()
}

func (r *run) copyRecord() protocol.Answer {
	key := r.call.Keys.Kept(r.op.Name)
	record, kept := r.node.record(key, r.now)
	mark, marked := r.node.record(r.call.Keys.Freed(r.op.Name), r.now)
	switch {
	case marked && mark.Token >= r.op.Token, record.Token > r.op.Token:
		return protocol.Answer{Code: protocol.Refused}
	case !kept, record.Token < r.op.Token:
		record.Left = 0
	}
	return r.write(key, protocol.Record{Token: r.op.Token, Owner: r.op.Owner, Left: max(record.Left, r.op.TTL)})
}

func (r *run) free() protocol.Answer {
	key, freed := r.call.Keys.Kept(r.op.Name), r.call.Keys.Freed(r.op.Name)
	if record, kept := r.node.record(key, r.now); kept && record.Token <= r.op.Token {
		r.node.Delete(key)
		r.wake("")
	}
	mark, _ := r.node.record(freed, r.now)
	return r.write(freed, protocol.Record{Token: max(mark.Token, r.op.Token), Left: max(mark.Left, r.op.TTL)})
}

// write stores a record or a mark, and lists the name in the index until that expires.
func (r *run) write(key string, record protocol.Record) protocol.Answer {
	n, index, end := r.node, r.call.Keys.KeptIndex(), r.ms()+record.Left
	if !n.fitsZset(index, r.now) {
		return failed("bad index")
	}
	n.SetScore(index, r.op.Name, max(n.Score(index, r.op.Name), uint64(end)))
	n.SetExpiry(index, max(n.Expiry(index), end))
	for range min(n.rank(index, "", uint64(r.ms())), maxPrunedPerWrite) {
		n.deleteMember(index, n.ordered(index)[0])
	}
	n.Set(key, Value{Text: record.Value(), Expires: end})
	return protocol.Answer{Code: protocol.Done}
}

// scanKept returns a page of the index. The cursor is the score at which the next page begins.
func (n *Node) scanKept(s protocol.Scan, now int64) protocol.ScanReply {
	guard, _ := n.Get(s.Keys.Guard(), now)
	reply := protocol.ScanReply{Guard: guard.Text}
	index := s.Keys.KeptIndex()
	expiries := n.members(index, now)
	from, _ := strconv.ParseUint(s.Cursor, 10, 64)
	names := n.ordered(index)[n.rank(index, "", max(from, uint64(now/1000))):]
	for i, name := range names {
		if i >= s.Count && expiries[name] > expiries[names[i-1]] {
			break
		}
		if i == s.Count-1 {
			reply.Next = format(expiries[name] + 1)
		}
		for _, key := range []string{s.Keys.Kept(name), s.Keys.Freed(name)} {
			if record, ok := n.record(key, now); ok {
				record.Name = name
				record.Freed = key != s.Keys.Kept(name)
				reply.Records = append(reply.Records, record)
			}
		}
	}
	return reply
}
