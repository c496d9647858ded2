package difftest

import (
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/nodemodel"
	"example.com/redlock/internal/redis/protocol"
)

// batch sends a random call.
func (c *comparison) batch() {
	call := &protocol.Call{Keys: c.keys, Guard: c.guard, MaxTTL: maxTTL, Durable: c.rnd.IntN(8) == 0}
	call.Evictions = c.rnd.IntN(8) != 0
	if c.rnd.IntN(10) == 0 {
		call = &protocol.Call{Keys: c.keys, Guard: protocol.Heeded(c.guard).String(), MaxTTL: maxTTL, BestEffort: true}
	}
	call.Clocks = c.clocks()
	if c.rnd.IntN(12) == 0 {
		call.Guard = pick(c.rnd, "", "x", c.shown, c.guard+"x", "0"+c.guard, protocol.Guard{Incarnation: c.model.Incarnation(), Floor: 3, Conf: usualConf.String()}.String())
	}
	for range 1 + c.rnd.IntN(20) {
		call.Ops = append(call.Ops, c.op())
	}
	if c.rnd.IntN(2) == 0 { // the order of package quorum, which lets the script take its short way
		order := map[protocol.Kind]int{protocol.Extend: -2, protocol.Release: -1, protocol.Acquire: 1}
		slices.SortStableFunc(call.Ops, func(a, b protocol.Op) int { return order[a.Kind] - order[b.Kind] })
	}
	c.compare(call)
}

// clocks returns what the clocks of a random client show. Most agree with the server's.
func (c *comparison) clocks() monotime.Clocks {
	offBy := func() int64 {
		return pick[int64](c.rnd, 0, 0, 0, 0, -1, -6, -40, 40, -500_000, 500_000) * tick.Milliseconds()
	}
	clocks := monotime.Clocks{Wall: c.now/1000 + offBy()}
	if c.rnd.IntN(200) == 0 {
		clocks.Wall += 2 * protocol.MaxTraceLead
	}
	if clocks.Boot = pick(c.rnd, "", "0a", "0a", "1b"); clocks.Boot != "" {
		clocks.Uptime = c.now/1000 - 1e12 + offBy()
	}
	return clocks
}

// handOver sends a lone release of the holder, for which the script has a way of its own.
func (c *comparison) handOver() {
	op := c.op()
	op.Kind, op.Mode, op.ID = protocol.Release, protocol.Exclusive, c.holder(op.Name)
	a := c.compare(&protocol.Call{Keys: c.keys, Guard: c.guard, MaxTTL: maxTTL, Clocks: c.clocks(), Ops: []protocol.Op{op}})[0]
	c.note("a lone release that wakes", a.Code == protocol.Done && a.Queued)
}

// compare sends a call to both and compares the replies and the wakes.
func (c *comparison) compare(call *protocol.Call) []protocol.Answer {
	if c.flushed { // a frame would overtake the script that has to be loaded
		call.Ops = append(slices.DeleteFunc(call.Ops, nodemodel.Plain), inspect())
		c.flushed = false
	}
	c.called, c.before = call, c.model.AppendState(c.before[:0], c.now)
	got, err := c.node.Call(c.t.Context(), call)
	if err != nil {
		c.fail("%v", err)
	}
	want := c.model.Apply(call, c.now)
	got.Time -= got.Time % 1000
	if got.Trailer != want.Trailer {
		c.fail("trailer\nserver %+v\n model %+v", got.Trailer, want.Trailer)
	}
	for i, op := range call.Ops {
		if !c.sameAnswer(got.Answers[i], want.Answers[i]) {
			c.fail("operation %d\nserver %+v\n model %+v", i, got.Answers[i], want.Answers[i])
		}
		c.noteBranches(op, got.Answers[i])
	}
	c.compareWakes()
	c.compared += len(call.Ops)
	return got.Answers
}

// compareRecords compares all pages of kept names.
func (c *comparison) compareRecords() {
	for scan := (protocol.Scan{Keys: c.keys, Kept: true, Count: 1 + c.rnd.IntN(4)}); ; {
		got, err := c.node.Scan(c.t.Context(), scan)
		if want := c.model.Scan(scan, c.now); err != nil || !reflect.DeepEqual(got, want) {
			c.fail("%+v: %v\nserver %+v\n model %+v", scan, err, got, want)
		}
		c.note("a later page of kept names", scan.Cursor != "" && len(got.Records) > 0)
		if scan.Cursor = got.Next; scan.Cursor == "" {
			return
		}
	}
}

func (c *comparison) sameAnswer(got, want protocol.Answer) bool {
	if want.Code == protocol.Foreign {
		want.Holder = c.foreign[want.Holder]
	}
	if want.Code == protocol.Failed {
		want.Err = got.Err // the words are each engine's own
	}
	return got == want
}

// op sets all fields, because a kind must ignore those that do not name it.
func (c *comparison) op() protocol.Op {
	op := protocol.Op{
		Kind: protocol.Kind(1 + c.rnd.IntN(int(protocol.Enter))), Name: pick(c.rnd, names...), ID: pick(c.rnd, ids...),
		NewID: pick(c.rnd, ids...), Owner: pick(c.rnd, owners...), Mode: pick(c.rnd, protocol.Exclusive, protocol.Shared),
		Place: pick(c.rnd, places...).String(), Ticket: pick(c.rnd, 0, 5, 5, 1000, uint64(c.now), maxExact-1),
		Token: pick(c.rnd, 0, 1, 100_000_000, uint64(c.now), uint64(c.now+3600e6)), Now: c.rnd.IntN(2) == 0,
		TTL:     pick[int64](c.rnd, 1, 30, 60, 500, 1000, maxTTL),
		Expires: c.now/1000 + pick[int64](c.rnd, -1, 1, 30, 60, 60, 500, 1000, maxTTL, maxTTL+protocol.ClockSlack+1),
	}
	op.NameReaders, op.Won, op.Dated = c.rnd.IntN(4) > 0, c.rnd.IntN(4) > 0, c.rnd.IntN(2) == 0
	if c.rnd.IntN(8) == 0 {
		op.Kind = pick(c.rnd, protocol.Keep, protocol.Keep, protocol.Copy, protocol.Free, protocol.Free, protocol.Recall)
	}
	if c.rnd.IntN(12) == 0 {
		op.Kind = protocol.Probe
	}
	if c.rnd.IntN(10) == 0 {
		op.Kind = protocol.Reclaim
	}
	if c.rnd.IntN(16) == 0 {
		op.Kind, op.TTL = protocol.Tidy, pick(c.rnd, 0, 0, op.TTL)
	}
	op.Limit = pick(c.rnd, 0, 1, 4, 256)
	if c.crowded {
		op.Name, op.Kind = names[0], pick(c.rnd, op.Kind, op.Kind, protocol.Acquire, protocol.Enter, protocol.Release, protocol.Release)
	}
	if c.rnd.IntN(2) == 0 {
		op.ID = c.holder(op.Name)
	}
	counter := c.model.Score(c.keys.Counters(), strconv.Itoa(protocol.Shard(op.Name)))
	op.Below = min(pick(c.rnd, counter, counter+1, maxExact), maxExact-1)
	if c.rnd.IntN(5000) == 0 {
		op.Token = maxExact - 2
	}
	if op.Kind != protocol.Enter && c.rnd.IntN(2) == 0 || c.rnd.IntN(50) == 0 {
		op.Place = ""
	}
	switch {
	case c.rnd.IntN(4) > 0:
	case op.Kind == protocol.Break:
		op.ID = pick(c.rnd, protocol.SharedHolder, protocol.SharedHolderV1, protocol.KeptHolder)
	case op.Kind == protocol.Release:
		op.ID = pick(c.rnd, "", protocol.SharedHolder, op.ID[:31])
	}
	return op
}

// holder is a lease that has the name, or any.
func (c *comparison) holder(name string) string {
	v, _ := c.model.Get(c.keys.Lease(name), c.now)
	if readers := c.model.Scores(c.keys.Readers(name)); v.Text == protocol.SharedHolder && readers != nil {
		return pick(c.rnd, slices.Sorted(maps.Keys(readers))...)
	}
	if id, _, _ := strings.Cut(v.Text, ":"); slices.Contains(ids, id) {
		return id
	}
	return pick(c.rnd, ids...)
}

// noteBranches counts the cases that show in an answer.
func (c *comparison) noteBranches(op protocol.Op, a protocol.Answer) {
	c.answers[coverageKey(op.Kind, a.Code)]++
	frame, broke := op.Kind == protocol.Acquire, op.Kind == protocol.Break && a.Code == protocol.Done
	c.note("stands behind another", a.Ahead > 0)
	c.note("the turn of a reader behind another", a.Ahead > 0 && a.Code == protocol.Turn)
	c.note("a client that had lapsed", a.Lapsed)
	c.note("several readers", a.Readers > 1)
	c.note("readers named", a.Holder == protocol.SharedHolder && a.Owner != "")
	c.note("a reader behind a writer", frame && op.Mode == protocol.Shared && a.Queued)
	c.note("a frame that finds a queue", frame && op.Mode == protocol.Exclusive && a.Queued)
	c.note("a frame for a kept name", a.Kept)
	c.note("a kept name as holder", a.Holder == protocol.KeptHolder)
	c.note("former readers as holder", a.Holder == protocol.SharedHolderV1)
	c.note("former readers broken", broke && op.ID == protocol.SharedHolderV1)
	c.note("readers broken", broke && op.ID == protocol.SharedHolder)
	c.note("a grant that finds traces", a.Traced && a.Code == protocol.Granted)
	c.note("a raise that finds a kept name", op.Kind == protocol.Raise && a.Kept)
	disputed := a.Code == protocol.Disputed
	c.note("disputed readers", disputed && a.Readers > 1)
	c.note("disputed readers named", disputed && a.Readers > 0 && a.Owner != "")
	c.note("a disputed record", disputed && a.Holder == protocol.KeptHolder)
	c.note("a release that wakes", op.Kind == protocol.Release && a.Queued)
}

// note counts a case that has to occur at least once.
func (c *comparison) note(branch string, occurred bool) {
	n := c.branches[branch]
	if occurred {
		n++
	}
	c.branches[branch] = n
}
