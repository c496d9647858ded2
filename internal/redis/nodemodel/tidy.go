package nodemodel

import (
	"slices"

	"example.com/redlock/internal/redis/protocol"
)

// This file mirrors tidy.lua.

func (r *run) tidy() protocol.Answer {
	r.listAsExpiring(r.op.TTL)
	ended, names := r.takeDue(r.call.Keys.KeptIndex()), r.takeDue(r.call.Keys.ExpiringIndex())
	more := r.op.Limit > 0 && max(len(ended), len(names)) == r.op.Limit
	for _, name := range names {
		more = r.node.begin(r.call, protocol.Op{Name: name}, r.now).tidyName() || more
	}
	if more {
		return protocol.Answer{Code: protocol.Waiting}
	}
	return protocol.Answer{Code: protocol.Done}
}

// takeDue removes up to Limit names that are due from an index, and returns them.
func (r *run) takeDue(index string) []string {
	r.node.expire(index, r.now)
	names := slices.Clone(r.node.ordered(index)[:min(r.node.rank(index, "", uint64(r.ms()+1)), r.op.Limit)])
	for _, name := range names {
		r.node.deleteMember(index, name)
	}
	return names
}

// tidyName deletes the ended traces of the name, and lists it again if others remain. It reports whether it is still due.
func (r *run) tidyName() bool {
	var due []int64
	remains := func(t *trace, store func(protocol.Trace)) bool {
		left := r.timeLeft(t)
		switch {
		case r.ms() <= t.Expires:
			left = t.Expires + 1 - r.ms()
		case left == 0:
			return false
		case r.onlyUptimeObjects(t):
			store(r.disputedTrace(t))
		}
		due = append(due, max(left, r.ms()-t.Expires))
		return true
	}
	if t := r.writerTrace(); t != nil && !remains(t, r.setWriterTrace) {
		r.node.Delete(r.writerTraceKey())
	}
	traces := r.traces(recordScore, lastScore)
	for _, t := range traces[:min(len(traces), protocol.TidyAtOnce)] {
		if !remains(t, func(next protocol.Trace) { r.replaceTrace(t, next) }) {
			r.removeTrace(t)
			if len(traces) >= protocol.TidyAtOnce {
				due = append(due, 0)
			}
		}
	}
	if len(due) > 0 {
		r.listAsExpiring(slices.Min(due))
	}
	return slices.Contains(due, 0)
}
