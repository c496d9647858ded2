package backendtest

import (
	"fmt"
	"slices"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// peekAtSemaphore checks the request with which package semaphore reads all slots and the queue.
func peekAtSemaphore(f *fixture) {
	a, b := f.client(), f.client()
	base := f.name
	for _, c := range []struct {
		suffix string
		slots  int
		taken  []int
	}{
		{"one", 1, []int{0}},
		{"many", 256, []int{1, 25, 98, 99, 100, 128, 255}},
		{"\x00\xff'\"\\@%/{é} *", 3, []int{1}},
	} {
		r := contract.PeekRequest{Entrance: base + c.suffix + "#entrance", TTL: f.lasting()}
		for i := range c.slots {
			r.Slots = append(r.Slots, fmt.Sprint(base, c.suffix, "#", i))
		}
		f.checkPeekedSlots(a, b, r, c.taken)
		f.checkPeekedQueue(a, b, r)
	}
	_, err := a.Peek(f.Context(), contract.PeekRequest{Entrance: base, Slots: []string{""}})
	f.wantErr("Peek at a slot without a name", err, lockerr.ErrBadOption)
}

func (f *fixture) mustPeek(b Backend, r contract.PeekRequest) contract.PeekResult {
	f.Helper()
	result, err := b.Peek(f.Context(), r)
	if err != nil {
		f.Fatalf("peek at %q: %v", r.Entrance, err)
	}
	return result
}

// checkPeekedSlots lets client a acquire and release the slots in taken, while both clients peek.
func (f *fixture) checkPeekedSlots(a, b Backend, r contract.PeekRequest, taken []int) {
	want := slices.Repeat([]contract.SlotState{contract.SlotFree}, len(r.Slots))
	check := func() {
		f.Helper()
		isWanted := func(got contract.PeekResult) bool {
			return slices.Equal(got.Slots, want) && got.Queued == 0 && len(got.Own) == 0
		}
		var got contract.PeekResult
		f.eventually("the nodes agree on all slots", func() bool {
			got = f.mustPeek(a, r)
			return !slices.Contains(got.Slots, contract.SlotUnsure)
		})
		if !isWanted(got) {
			f.Fatalf("peek at %q: got %+v, want the slots %v and no queue", r.Entrance, got, want)
		}
		f.eventually(fmt.Sprintf("another client's peek at %q has the slots %v and no queue", r.Entrance, want), func() bool {
			return isWanted(f.mustPeek(b, r))
		})
	}
	check()
	// Some stores keep these unrelated locks below the slot and the entrance.
	for _, name := range []string{r.Slots[0], r.Entrance} {
		f.name = name + "/nested"
		defer f.mustRelease(f.must(a, f.try()))
	}
	var held []*holder
	for _, i := range taken {
		f.name = r.Slots[i]
		held = append(held, f.must(a, f.try()))
		want[i] = contract.SlotTaken
	}
	check()
	for n, i := range taken {
		f.mustRelease(held[n])
		want[i] = contract.SlotFree
	}
	check()
}

// checkPeekedQueue has both clients join the entrance's queue, and pass through it.
func (f *fixture) checkPeekedQueue(a, b Backend, r contract.PeekRequest) {
	if f.harness.Entries == nil { // the store promises no order
		return
	}
	f.name = r.Entrance
	q := &queue{fixture: f, clients: []Backend{a, b}}
	h := f.must(a, f.try())
	f.wantPlaces(a, r, 1, []int{0})
	f.wantPlaces(b, r, 1, nil)
	q.join(f.Context(), writer, writer, writer)
	for i, want := range []struct{ a, b []int }{
		{a: []int{0, 1, 3}, b: []int{2}},
		{a: []int{0, 2}, b: []int{1}},
		{a: []int{1}, b: []int{0}},
		{a: []int{0}},
	} {
		queued := len(want.a) + len(want.b)
		f.wantPlaces(a, r, queued, want.a)
		f.wantPlaces(b, r, queued, want.b)
		f.mustRelease(h)
		if i < len(q.waiters) {
			h = q.waiters[i].holder(f)
		}
	}
	f.wantPlaces(a, r, 0, nil)
}

// wantPlaces waits until b sees its own places in a queue of the given length. The nodes of a quorum may lag.
func (f *fixture) wantPlaces(b Backend, r contract.PeekRequest, queued int, own []int) {
	f.Helper()
	f.eventually(fmt.Sprintf("a peek at %q has Queued %d and Own %v", r.Entrance, queued, own), func() bool {
		got := f.mustPeek(b, r)
		return got.Queued == queued && slices.Equal(got.Own, own)
	})
}
