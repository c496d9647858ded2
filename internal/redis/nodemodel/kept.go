package nodemodel

import (
	"strconv"

	"example.com/redlock/internal/redis/protocol"
)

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

// describeRecord returns an answer that describes the stored record.
func (r *run) describeRecord() protocol.Answer {
	record, kept := r.node.record(r.call.Keys.Kept(r.op.Name), r.now)
	if !kept {
		return protocol.Answer{Code: protocol.Absent}
	}
	a := protocol.Answer{Code: protocol.Held, Holder: protocol.KeptHolder, Token: record.Token, Owner: record.Owner, Remaining: record.Left}
	if t := r.recordTrace(); t != nil && t.Disputed && protocol.ParseRecord(t.Record).Token == record.Token {
		a.Code = protocol.Disputed
	}
	return a
}

func (r *run) recall() protocol.Answer {
	if t := r.recordTrace(); t != nil && !r.kept() && r.timeLeft(t) > 0 {
		return r.describeDisputed(t)
	}
	return r.describeRecord()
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
	lasts := max(record.Left, r.op.TTL)
	a := r.storeIndexed(key, r.record(), lasts)
	if a.Code != protocol.Done {
		return a
	}
	old := r.recordTrace()
	own := old
	if old != nil && protocol.ParseRecord(old.Record).Token != r.op.Token {
		own = nil
	}
	t := r.nextTrace(own, protocol.KeptHolder, r.record(), r.ms()+lasts)
	t.Expires = r.ms() + lasts
	if r.op.Dated {
		t.Clocks.Uptime = 0
	}
	r.traceRecord(old, t)
	return a
}

func (r *run) free() protocol.Answer {
	key, freed := r.call.Keys.Kept(r.op.Name), r.call.Keys.Freed(r.op.Name)
	if t := r.recordTrace(); t != nil && protocol.ParseRecord(t.Record).Token <= r.op.Token {
		r.removeTrace(t)
	}
	if record, kept := r.node.record(key, r.now); kept && record.Token <= r.op.Token {
		r.node.Delete(key)
		r.wake("")
	}
	mark, _ := r.node.record(freed, r.now)
	return r.storeIndexed(freed, format(max(mark.Token, r.op.Token)), max(mark.Left, r.op.TTL))
}

// storeIndexed stores a record or a mark for ttl milliseconds, and lists the name in the index until that expires.
func (r *run) storeIndexed(key, value string, ttl int64) protocol.Answer {
	index, end := r.call.Keys.KeptIndex(), r.ms()+ttl
	if !r.node.fitsZset(index, r.now) {
		return failed("bad index")
	}
	r.addToSet(index, r.op.Name, end, end)
	r.node.Set(key, Value{Text: value, Expires: end})
	return protocol.Answer{Code: protocol.Done}
}

// addToSet gives member at least this score in a sorted set, which then lasts until end at least.
func (r *run) addToSet(key, member string, score, end int64) {
	r.node.SetScore(key, member, max(r.node.members(key, r.now)[member], uint64(score)))
	r.node.SetExpiry(key, max(r.node.Expiry(key), end))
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
