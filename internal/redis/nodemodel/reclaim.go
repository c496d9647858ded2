package nodemodel

import "example.com/redlock/internal/redis/protocol"

func (r *run) reclaim() protocol.Answer {
	counter, _ := r.counter()
	switch {
	case r.owns(r.op.ID):
		r.prolong(r.op.ID, r.op.Expires)
	case r.op.Mode == protocol.Shared && r.barred(protocol.SharedHolder):
		return protocol.Answer{Code: protocol.Barred}
	case counter >= r.op.Below:
		return r.found()
	case r.hasOutdatedLease(), r.hasOutdatedReaders(counter):
		r.node.Delete(r.key)
		r.store(r.op.ID, r.op.Mode, r.op.Expires)
	case r.vacant(r.op.Mode):
		r.store(r.op.ID, r.op.Mode, r.op.Expires)
	default:
		return r.found()
	}
	return protocol.Answer{Code: protocol.Done}
}

// hasOutdatedLease reports whether the key holds an exclusive lease that had ended before the
// operation's lease began.
func (r *run) hasOutdatedLease() bool {
	value, _ := r.value()
	l, exclusive := parseLease(value.Text)
	return exclusive && l.id != r.op.ID && l.number < r.op.Token
}

// hasOutdatedReaders is like hasOutdatedLease for readers that block a writer. Their tokens are not
// stored, but the counter is an upper bound for them.
func (r *run) hasOutdatedReaders(counter uint64) bool {
	value, _ := r.value()
	inTheWay := r.op.Mode == protocol.Exclusive && r.readersKey(value) != "" && !r.mistyped()
	return inTheWay && counter < r.op.Token
}
