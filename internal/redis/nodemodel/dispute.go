package nodemodel

import (
	"slices"

	"example.com/redlock/internal/redis/protocol"
)

// This file mirrors dispute.lua.

// disputedWriter returns the trace of an expired exclusive lease that has time left, or nil. The name has no lease, or
// that of ownID.
func (r *run) disputedWriter(ownID string) *trace {
	if t := r.writerTrace(); t != nil && t.ID != ownID && r.timeLeft(t) > 0 {
		return t
	}
	return nil
}

// disputedReaders returns the traces of the expired readers that have time left.
func (r *run) disputedReaders() []*trace {
	return slices.DeleteFunc(r.readerTraces(), func(t *trace) bool { return r.timeLeft(t) == 0 })
}

// onlyUptimeObjects reports whether t has time left only by the uptime.
func (r *run) onlyUptimeObjects(t *trace) bool {
	own := r.clocks()
	return t.Clocks.Boot == own.Boot && t.Clocks.Uptime != 0 && own.Wall-t.Clocks.Wall >= t.TTL-protocol.ClockSlack
}

// disputedTrace returns the trace of what is put back in place of t.
func (r *run) disputedTrace(t *trace) protocol.Trace {
	left, clocks := r.timeLeft(t), r.clocks()
	if t.Clocks.Uptime == 0 || r.onlyUptimeObjects(t) {
		clocks.Uptime = 0
	} else if t.Clocks.Boot != clocks.Boot {
		clocks.Boot, clocks.Uptime = t.Clocks.Boot, t.Clocks.Uptime+t.TTL-left
	}
	return protocol.Trace{ID: t.ID, Expires: r.ms() + left, TTL: left, Clocks: clocks, Disputed: true, Record: t.Record}
}

// disputeLeases puts back the leases that have time left, as broken ones, and reports whether there were any. They replace
// the lease of ownID, if the name has that.
func (r *run) disputeLeases(ownID string) bool {
	if writer := r.disputedWriter(ownID); writer != nil {
		t := r.disputedTrace(writer)
		r.node.Set(r.key, Value{Text: brokenPrefix + t.ID + ":" + t.Record, Expires: t.Expires})
		r.setWriterTrace(t)
		return true
	}
	readers := r.disputedReaders()
	for _, t := range r.readerTraces() {
		if r.timeLeft(t) == 0 {
			r.removeTrace(t)
		}
	}
	if len(readers) == 0 {
		return false
	}
	r.node.Delete(r.key)
	for _, reader := range readers {
		t := r.disputedTrace(reader)
		r.addReader(t.ID, t.Expires, t.Record)
		r.replaceTrace(reader, t)
	}
	value, _ := r.value()
	r.node.Set(r.key, Value{Text: brokenPrefix + value.Text, Expires: value.Expires})
	return true
}

// endDispute makes room for a lease that joins.
func (r *run) endDispute() {
	value, _ := r.value()
	l, exclusive := parseLease(value.Text)
	switch shared := value.Text == brokenPrefix+protocol.SharedHolder; {
	case exclusive && l.broken && r.wasPutBack(l.id, ""):
		r.node.Delete(r.key)
	case !shared || !r.wasPutBack(protocol.SharedHolder, r.readersKey(value)):
	case r.op.Mode == protocol.Shared:
		r.node.Set(r.key, Value{Text: protocol.SharedHolder, Expires: value.Expires})
	default:
		r.node.Delete(r.key)
	}
}

// disputeRecord puts back the record if it has time left.
func (r *run) disputeRecord() {
	old := r.recordTrace()
	switch {
	case old == nil, r.kept():
	case r.timeLeft(old) == 0:
		r.removeTrace(old)
	default:
		t := r.disputedTrace(old)
		r.storeIndexed(r.call.Keys.Kept(r.op.Name), t.Record, t.TTL)
		r.traceRecord(old, t)
	}
}

// disputeForReader disputes for a reader that is about to acquire the name.
func (r *run) disputeForReader() {
	r.disputeRecord()
	if r.vacant(protocol.Exclusive) {
		if !r.disputeLeases("") && r.writerTrace() != nil {
			r.node.Delete(r.writerTraceKey())
		}
		return
	}
	// Readers do not exclude each other, so nothing is put back. But the name may never become free.
	expired := r.traces(firstReaderScore, r.ms()-1)
	for _, t := range expired[:min(len(expired), protocol.TidyAtOnce)] {
		if r.timeLeft(t) == 0 || r.ms() > t.Expires+protocol.TraceSpare {
			r.removeTrace(t)
		}
	}
}

// wasPutBack reports whether the name's broken lease was put back by a taker, and not broken by an operator. holder is
// its id, or SharedHolder.
func (r *run) wasPutBack(holder, readersKey string) bool {
	t := r.writerTrace()
	if readersKey != "" {
		readers := r.node.ordered(readersKey)
		if len(readers) == 0 {
			return false
		}
		t = r.readerTrace(readers[len(readers)-1])
	}
	return t != nil && t.Disputed && (readersKey != "" || t.ID == holder) && !r.barred(holder)
}

// describeDisputed returns the answer for the holder of a trace that a taker would put back.
func (r *run) describeDisputed(t *trace) protocol.Answer {
	record := protocol.ParseRecord(t.Record)
	return protocol.Answer{Code: protocol.Disputed, Holder: t.ID, Token: record.Token, Owner: record.Owner, Remaining: r.timeLeft(t)}
}

// inspectAbsent is inspect for a name without a lease.
func (r *run) inspectAbsent() protocol.Answer {
	if writer := r.disputedWriter(""); writer != nil {
		return r.describeDisputed(writer)
	}
	readers := r.disputedReaders()
	if len(readers) == 0 {
		return r.recall()
	}
	a := protocol.Answer{Code: protocol.Disputed, Holder: protocol.SharedHolder, Readers: len(readers)}
	var entries []readerEntry
	for _, t := range readers {
		a.Remaining = max(a.Remaining, r.timeLeft(t))
		entries = append(entries, readerEntry{t.ID, protocol.ParseRecord(t.Record)})
	}
	if r.op.NameReaders {
		a.Owner = listOwners(entries)
	}
	return a
}
