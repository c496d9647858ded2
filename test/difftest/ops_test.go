package difftest

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"example.com/redlock/internal/redis/nodemodel"
	"example.com/redlock/internal/redis/protocol"
)

// batch sends a random call.
func (w *comparison) batch() {
	call := &protocol.Call{Keys: w.keys, Guard: w.guard, MaxTTL: maxTTL, Durable: w.rnd.IntN(8) == 0}
	call.Evictions = !call.Durable && w.rnd.IntN(8) == 0
	if w.rnd.IntN(10) == 0 {
		call = &protocol.Call{Keys: w.keys, Guard: protocol.Heeded(w.guard).String(), MaxTTL: maxTTL, BestEffort: true}
	}
	if w.rnd.IntN(12) == 0 {
		call.Guard = pick(w.rnd, "", "x", w.shown, w.guard+"x", "0"+w.guard, protocol.Guard{Life: w.model.Life(), Floor: 3, Conf: usualConf.String()}.String())
	}
	for range 1 + w.rnd.IntN(20) {
		call.Ops = append(call.Ops, w.op())
	}
	if w.rnd.IntN(2) == 0 { // the order of package quorum, which lets the script take its short way
		order := map[protocol.Kind]int{protocol.Extend: -2, protocol.Release: -1, protocol.Acquire: 1}
		slices.SortStableFunc(call.Ops, func(a, b protocol.Op) int { return order[a.Kind] - order[b.Kind] })
	}
	w.compare(call)
}

// handOver sends a lone release of the holder, for which the script has a way of its own.
func (w *comparison) handOver() {
	op := w.op()
	op.Kind, op.Mode, op.ID = protocol.Release, protocol.Exclusive, w.holder(op.Name)
	a := w.compare(&protocol.Call{Keys: w.keys, Guard: w.guard, MaxTTL: maxTTL, Ops: []protocol.Op{op}})[0]
	w.note("a lone release that wakes", a.Code == protocol.Done && a.Queued)
}

// compare sends a call to both and compares the replies and the wakes.
func (w *comparison) compare(call *protocol.Call) []protocol.Answer {
	if w.flushed { // a frame would overtake the script that has to be loaded
		call.Ops = append(slices.DeleteFunc(call.Ops, nodemodel.Plain), inspect())
		w.flushed = false
	}
	w.called, w.before = call, w.model.AppendState(w.before[:0], w.now)
	got, err := pick(w.rnd, w.node, w.relayed).Call(w.t.Context(), call)
	if err != nil {
		w.fail("%v", err)
	}
	want := w.model.Apply(call, w.now)
	got.Time -= got.Time % 1000
	if got.Trailer != want.Trailer {
		w.fail("trailer\nserver %+v\n model %+v", got.Trailer, want.Trailer)
	}
	for i, op := range call.Ops {
		if !w.sameAnswer(got.Answers[i], want.Answers[i]) {
			w.fail("operation %d\nserver %+v\n model %+v", i, got.Answers[i], want.Answers[i])
		}
		w.noteBranches(op, got.Answers[i])
	}
	w.compareWakes()
	w.compared += len(call.Ops)
	return got.Answers
}

// compareRecords compares all pages of kept names.
func (w *comparison) compareRecords() {
	for scan := (protocol.Scan{Keys: w.keys, Kept: true, Count: 1 + w.rnd.IntN(4)}); ; {
		got, err := w.node.Scan(w.t.Context(), scan)
		if want := w.model.Scan(scan, w.now); err != nil || !reflect.DeepEqual(got, want) {
			w.fail("%+v: %v\nserver %+v\n model %+v", scan, err, got, want)
		}
		w.note("a later page of kept names", scan.Cursor != "" && len(got.Records) > 0)
		if scan.Cursor = got.Next; scan.Cursor == "" {
			return
		}
	}
}

func (w *comparison) sameAnswer(got, want protocol.Answer) bool {
	if want.Code == protocol.Foreign {
		want.Holder = w.foreign[want.Holder]
	}
	if want.Code == protocol.Failed {
		want.Err = got.Err // the words are each engine's own
	}
	return got == want
}

// op sets all fields, because a kind must ignore those that do not name it.
func (w *comparison) op() protocol.Op {
	op := protocol.Op{
		Kind: protocol.Kind(1 + w.rnd.IntN(int(protocol.Enter))), Name: pick(w.rnd, names...), ID: pick(w.rnd, ids...),
		NewID: pick(w.rnd, ids...), Owner: pick(w.rnd, owners...), Mode: pick(w.rnd, protocol.Exclusive, protocol.Shared),
		Place: pick(w.rnd, places...).String(), Ticket: pick(w.rnd, 0, 5, 5, 1000, uint64(w.now), maxExact-1),
		Token: pick(w.rnd, 0, 1, 100_000_000, uint64(w.now), uint64(w.now+3600e6)), Now: w.rnd.IntN(2) == 0,
		TTL:     pick[int64](w.rnd, 1, 30, 60, 500, 1000, maxTTL),
		Expires: w.now/1000 + pick[int64](w.rnd, -1, 1, 30, 60, 60, 500, 1000, maxTTL, maxTTL+protocol.ClockSlack+1),
	}
	if w.rnd.IntN(8) == 0 {
		op.Kind = pick(w.rnd, protocol.Keep, protocol.Keep, protocol.Copy, protocol.Free, protocol.Free, protocol.Recall)
	}
	if w.rnd.IntN(12) == 0 {
		op.Kind = protocol.Probe
	}
	if w.crowded {
		op.Name, op.Kind = names[0], pick(w.rnd, op.Kind, op.Kind, protocol.Acquire, protocol.Enter, protocol.Release, protocol.Release)
	}
	if w.rnd.IntN(2) == 0 {
		op.ID = w.holder(op.Name)
	}
	if w.rnd.IntN(5000) == 0 {
		op.Token = maxExact - 2
	}
	if op.Kind != protocol.Enter && w.rnd.IntN(2) == 0 || w.rnd.IntN(50) == 0 {
		op.Place = ""
	}
	switch {
	case w.rnd.IntN(4) > 0:
	case op.Kind == protocol.Break:
		op.ID = pick(w.rnd, protocol.SharedHolder, protocol.SharedHolderV1, protocol.KeptHolder)
	case op.Kind == protocol.Release:
		op.ID = pick(w.rnd, "", protocol.SharedHolder, op.ID[:31])
	}
	return op
}

// holder is a lease that has the name, or any.
func (w *comparison) holder(name string) string {
	v, _ := w.model.Get(w.keys.Lease(name), w.now)
	if readers := w.model.Scores(w.keys.Readers(name)); v.Text == protocol.SharedHolder && readers != nil {
		return pick(w.rnd, slices.Sorted(maps.Keys(readers))...)
	}
	if id, _, _ := strings.Cut(v.Text, ":"); slices.Contains(ids, id) {
		return id
	}
	return pick(w.rnd, ids...)
}

// noteBranches counts the cases that show in an answer.
func (w *comparison) noteBranches(op protocol.Op, a protocol.Answer) {
	w.answers[coverageKey(op.Kind, a.Code)]++
	frame, broke := op.Kind == protocol.Acquire, op.Kind == protocol.Break && a.Code == protocol.Done
	w.note("stands behind another", a.Ahead > 0)
	w.note("the turn of a reader behind another", a.Ahead > 0 && a.Code == protocol.Turn)
	w.note("a client that had lapsed", a.Lapsed)
	w.note("several readers", a.Readers > 1)
	w.note("a reader behind a writer", frame && op.Mode == protocol.Shared && a.Queued)
	w.note("a frame that finds a queue", frame && op.Mode == protocol.Exclusive && a.Queued)
	w.note("a frame for a kept name", a.Kept)
	w.note("a kept name as holder", a.Holder == protocol.KeptHolder)
	w.note("former readers as holder", a.Holder == protocol.SharedHolderV1)
	w.note("former readers broken", broke && op.ID == protocol.SharedHolderV1)
	w.note("readers broken", broke && op.ID == protocol.SharedHolder)
	w.note("a release that wakes", op.Kind == protocol.Release && a.Queued)
}

// note counts a case that has to occur at least once.
func (w *comparison) note(branch string, occurred bool) {
	n := w.branches[branch]
	if occurred {
		n++
	}
	w.branches[branch] = n
}
