package nodemodel

import (
	"strconv"
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// Apply carries out a whole call at now, the node's clock in microseconds since 1970. A real server
// can interleave other clients' commands; use Do and Trailer to model that.
func (n *Node) Apply(c *protocol.Call, now int64) protocol.Reply {
	reply := protocol.Reply{Answers: make([]protocol.Answer, len(c.Ops))}
	for i, op := range c.Ops {
		reply.Answers[i] = n.Do(c, op, now)
	}
	reply.Trailer = n.Trailer(c, now)
	return reply
}

// Plain reports whether op is made of plain commands: FrameSet, then FrameCount. Every other
// operation is atomic.
func Plain(op protocol.Op) bool { return op.Kind == protocol.Acquire && op.Mode == protocol.Exclusive }

// Do carries out one operation of c.
func (n *Node) Do(c *protocol.Call, op protocol.Op, now int64) protocol.Answer {
	if Plain(op) {
		return n.FrameCount(c, op, n.FrameSet(c, op, now), now)
	}
	return n.begin(c, op, now).script()
}

// FrameSet runs the first SET of an exclusive acquisition. Pass its answer to FrameCount.
func (n *Node) FrameSet(c *protocol.Call, op protocol.Op, now int64) protocol.Answer {
	r := n.begin(c, op, now)
	switch {
	case op.Expires <= 0:
		return failed("invalid expire time")
	case !r.vacant(protocol.Exclusive):
		return protocol.Answer{Code: protocol.Refused}
	case op.Expires >= r.ms():
		r.setLease(op.ID, op.Expires)
	}
	return protocol.Answer{Code: protocol.Granted}
}

// FrameCount runs the remaining commands of an exclusive acquisition, whose SET answered set.
func (n *Node) FrameCount(c *protocol.Call, op protocol.Op, set protocol.Answer, now int64) protocol.Answer {
	r := n.begin(c, op, now)
	traced := n.exists(r.writerTraceKey(), now)
	if !traced {
		r.setWriterTrace(r.nextTrace(nil, op.ID, r.record(), op.Expires))
	}
	_, valid := r.counter()
	a := r.count(set.Code)
	switch {
	case set.Code == protocol.Failed:
		return set
	case !valid:
		return failed("bad counter")
	}
	if value, _ := r.value(); a.Code == protocol.Granted && !strings.HasPrefix(value.Text, op.ID) {
		a.Code = protocol.Stale
	}
	a.Queued = n.exists(c.Keys.Queue(op.Name), now)
	a.Kept = r.kept()
	a.Traced = traced || n.exists(r.tracesKey(), now)
	return a
}

// Trailer returns what the node reports about itself after the operations of c.
func (n *Node) Trailer(c *protocol.Call, now int64) protocol.Trailer {
	if !c.Trailed() {
		return protocol.Trailer{}
	}
	stored, _ := n.Get(c.Keys.Guard(), now)
	t := protocol.Trailer{Time: now, Guard: stored.Text, Term: n.process.term}
	logMissing := c.Durable && !n.Logs()
	if !c.BestEffort && !logMissing {
		t.Incarnation = n.Incarnation()
	}
	if c.Evictions {
		t.Evicted = n.process.memory().Evicted
	}
	return t
}

// run is one operation in progress.
type run struct {
	node *Node
	call *protocol.Call
	op   protocol.Op
	key  string // of the lease
	now  int64
	// dropped is true if the operation has removed a dead entry from the queue.
	dropped bool
}

func (n *Node) begin(c *protocol.Call, op protocol.Op, now int64) *run {
	return &run{node: n, call: c, op: op, key: c.Keys.Lease(op.Name), now: now}
}

// ms is the node's clock in milliseconds.
func (r *run) ms() int64 { return r.now / 1000 }

// value is the string under the key of the lease.
func (r *run) value() (Value, bool) { return r.node.Get(r.key, r.now) }

// record is the token and the owner of the operation, as a record or a trace stores them.
func (r *run) record() string { return protocol.Record{Token: r.op.Token, Owner: r.op.Owner}.Value() }

// storedGuard returns the guard that the node stores.
func (r *run) storedGuard() string {
	guard, _ := r.node.Get(r.call.Keys.Guard(), r.now)
	return guard.Text
}

// guardServes reports whether the stored guard permits the operation.
func (r *run) guardServes() bool {
	stored, known := protocol.ParseGuard(r.storedGuard())
	expected, named := protocol.ParseGuard(r.call.Guard)
	if !named {
		return false
	}
	if expected.Incarnation == protocol.AnyIncarnation {
		return true
	}
	return known && stored.Serves(expected, r.op.Kind)
}

// script carries out an atomic operation, which a real server runs as a Lua script.
func (r *run) script() protocol.Answer {
	kind := r.op.Kind
	switch {
	case kind.Guarded() && kind != protocol.Acquire && !r.guardServes():
		return protocol.Answer{Code: protocol.NoGuard}
	case r.revives():
		return protocol.Answer{Code: protocol.Barred}
	case kind.Stores() && r.ms() > r.op.Expires:
		return protocol.Answer{Code: protocol.Stale}
	case kind.Counts(), kind == protocol.Reclaim:
		if _, valid := r.counter(); !valid {
			return failed("bad counter")
		}
	}
	switch kind {
	case protocol.Acquire:
		return r.acquireShared()
	case protocol.Extend:
		return r.extend()
	case protocol.Join:
		return r.join()
	case protocol.Raise:
		return r.raise()
	case protocol.Replace:
		return r.replace()
	case protocol.Release:
		return r.release()
	case protocol.Break:
		return r.breakLease()
	case protocol.Inspect:
		return r.inspect()
	case protocol.Enter:
		return r.enter()
	case protocol.Keep:
		return r.keep()
	case protocol.Copy:
		return r.copyRecord()
	case protocol.Free:
		return r.free()
	case protocol.Recall:
		return r.recall()
	case protocol.Probe:
		return r.probe()
	case protocol.Reclaim:
		return r.reclaim()
	case protocol.Tidy:
		return r.tidy()
	}
	return failed("unknown operation")
}

func (r *run) shard() string { return strconv.Itoa(protocol.Shard(r.op.Name)) }

// counter reads the counter of the name's shard. An invalid counter reads as 0.
func (r *run) counter() (number uint64, valid bool) {
	key := r.call.Keys.Counters()
	number = r.node.members(key, r.now)[r.shard()]
	if number >= protocol.MaxExact-1 || !r.node.fitsZset(key, r.now) {
		return 0, false
	}
	return number, true
}

// count raises the counter to the operation's token, and answers with its previous value.
func (r *run) count(code protocol.Code) protocol.Answer {
	key, shard := r.call.Keys.Counters(), r.shard()
	before := r.node.Score(key, shard)
	if r.node.fitsZset(key, r.now) {
		r.node.SetScore(key, shard, max(before, r.op.Token))
	}
	return protocol.Answer{Code: code, Counter: before}
}

// acquireShared acquires the name for a reader.
func (r *run) acquireShared() protocol.Answer {
	a := r.count(protocol.Refused)
	a.Queued = r.writerAhead()
	if !a.Queued && r.vacant(protocol.Shared) {
		r.disputeForReader()
	}
	a.Kept = r.kept()
	if !a.Queued && r.vacant(protocol.Shared) {
		r.store(r.op.ID, protocol.Shared, r.op.Expires)
		a.Code = protocol.Granted
	}
	writerMayGo := a.Queued && r.vacant(protocol.Exclusive)
	if r.dropped || writerMayGo {
		r.wake("")
	}
	return a
}

func (r *run) extend() protocol.Answer {
	if !r.owns(r.op.ID) {
		return r.found()
	}
	r.prolong(r.op.ID, r.ms()+r.op.TTL)
	return protocol.Answer{Code: protocol.Done}
}

func (r *run) join() protocol.Answer {
	switch {
	case r.owns(r.op.ID):
		r.prolong(r.op.ID, r.op.Expires)
		return r.count(protocol.Done)
	case r.op.Mode == protocol.Shared && r.barred(protocol.SharedHolder):
		return protocol.Answer{Code: protocol.Barred}
	}
	r.endDispute()
	if !r.vacant(r.op.Mode) {
		return r.found()
	}
	r.store(r.op.ID, r.op.Mode, r.op.Expires)
	return r.count(protocol.Done)
}

// barred reports whether an operator has broken the lease of holder.
func (r *run) barred(holder string) bool {
	return r.node.exists(r.call.Keys.Barred(r.op.Name, holder), r.now)
}

// revives reports whether the operation would extend or restore a broken lease. A lease that is
// stored as broken needs no check here, because the operation itself answers Broken.
func (r *run) revives() bool {
	kind := r.op.Kind
	prolongs := kind == protocol.Extend || kind == protocol.Join || kind == protocol.Reclaim || kind == protocol.Replace
	if !prolongs || !r.barred(r.op.ID) {
		return false
	}
	value, _ := r.value()
	l, _ := parseLease(value.Text)
	return !l.broken || l.id != r.op.ID
}

func (r *run) raise() protocol.Answer {
	if !r.owns(r.op.ID) {
		return r.found()
	}
	value, _ := r.value()
	if l, exclusive := parseLease(value.Text); exclusive {
		r.disputeRecord()
		if r.disputeLeases(l.id) {
			return r.found()
		}
		r.node.Set(r.key, Value{Text: leaseText(l.id, r.op.Token, l.owner), Expires: value.Expires})
		r.traceWriter(l.id, max(value.Expires, r.ms()))
	}
	a := r.count(protocol.Done)
	a.Kept = r.kept()
	return a
}

func (r *run) replace() protocol.Answer {
	id := r.op.ID
	if !r.owns(id) {
		id = r.op.NewID
	}
	if !r.owns(id) {
		return r.found()
	}
	value := r.cutToMaxTTL()
	if readers := r.readersKey(value); readers != "" {
		r.addTracedReader(id, r.op.NewID, max(int64(r.node.Score(readers, id)), r.op.Expires), r.record())
		if id != r.op.NewID {
			r.removeReader(readers, id)
		}
		return r.count(protocol.Granted)
	}
	end := value.Expires
	if end != 0 { // only cutToMaxTTL adds an expiry to a key that has none
		end = max(end, r.op.Expires)
	}
	r.setLease(r.op.NewID, end)
	r.traceWriter(id, r.op.Expires)
	return r.count(protocol.Granted)
}

func (r *run) release() protocol.Answer {
	a := protocol.Answer{Code: protocol.Done}
	r.deleteTrace(r.op.ID)
	value, _ := r.value()
	wasShared := r.readersKey(value) != ""
	removed := r.remove(r.op.ID)
	if removed && !wasShared && r.op.IsPlainRelease() {
		r.node.Delete(r.writerTraceKey())
	}
	if !removed {
		a = r.holder()
	}
	left, writerLeft := r.leave()
	changed := removed || left
	freed := changed && r.vacant(protocol.Exclusive)
	if writerLeft || freed {
		a.Queued = r.wake("")
	}
	return a
}

func (r *run) breakLease() protocol.Answer {
	r.node.Set(r.call.Keys.Barred(r.op.Name, r.op.ID), Value{Text: "1", Expires: r.ms() + r.call.MaxTTL})
	if r.vacant(protocol.Exclusive) {
		r.disputeLeases("")
	}
	a := r.found()
	if !a.Code.Ours() || a.Holder != r.op.ID {
		return a
	}
	value, _ := r.value()
	switch {
	case r.op.Now:
		r.node.Delete(r.key)
		r.node.Delete(r.ownersKey())
		if readers := r.readersKey(value); readers != "" {
			r.node.Delete(readers)
		}
		r.node.Delete(r.writerTraceKey())
		for _, t := range r.readerTraces() {
			r.removeTrace(t)
		}
		r.wake("")
	case a.Code == protocol.Held:
		r.node.Set(r.key, Value{Text: brokenPrefix + value.Text, Expires: value.Expires})
	}
	return protocol.Answer{Code: protocol.Done}
}

func failed(why string) protocol.Answer { return protocol.Answer{Code: protocol.Failed, Err: why} }
