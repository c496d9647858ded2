package history

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"example.com/redlock/fence"
)

// The times of these tests are in milliseconds.
const (
	ms       = time.Millisecond
	ttl      = 100
	patience = 500
)

// lease is a call that was granted. It is released at to, unless it was lost at lost.
type lease struct {
	by, name        string
	asked, from, to time.Duration
	lost            time.Duration
	token           fence.Token
	fenced          bool
	shared          bool
	minHold         time.Duration
}

// story makes a history by hand.
type story struct {
	events History
	lastID int
}

func (s *story) add(at time.Duration, e Event) {
	e.At = at * ms
	s.events = append(s.events, e)
}

func (s *story) ask(at time.Duration, l lease) (id int) {
	s.lastID++
	s.add(at, Event{Kind: Asked, ID: s.lastID, Actor: l.by, Name: cmp.Or(l.name, "x"), Shared: l.shared, TTL: ttl * ms, MinHold: l.minHold * ms})
	return s.lastID
}

func (s *story) hold(l lease) (id int) {
	id = s.ask(l.asked, l)
	s.add(l.from, Event{Kind: Granted, ID: id, Token: l.token, Fenced: l.fenced})
	s.add(l.to, Event{Kind: Valid, ID: id})
	if l.lost > 0 {
		s.add(l.lost, Event{Kind: Lost, ID: id})
	} else {
		s.add(l.to, Event{Kind: Released, ID: id})
	}
	return id
}

// wait adds a call that ends without a lease.
func (s *story) wait(by string, from, to time.Duration, outcome Kind) {
	s.add(to, Event{Kind: outcome, ID: s.ask(from, lease{by: by})})
}

func (s *story) period(kind Kind, actor string, from, to time.Duration) {
	s.lastID++
	s.add(from, Event{Kind: kind, ID: s.lastID, Actor: actor})
	s.add(to, Event{Kind: Ended, ID: s.lastID})
}

func (s *story) stall(actor string, from, to time.Duration) {
	s.add(to, Event{Kind: Stalled, Actor: actor, Lasted: (to - from) * ms})
}

func (s *story) check() *Report {
	slices.SortStableFunc(s.events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	return Check(s.events, patience*ms)
}

// tale is a story, and the one rule that it violates, if any.
type tale struct {
	name string
	want Rule
	tell func(*story)
}

// checkTales tells each tale from 100 ms on. Before that, enough happens for it to be evidence.
func checkTales(t *testing.T, tales []tale) {
	for _, tt := range tales {
		t.Run(tt.name, func(t *testing.T) {
			var s story
			s.period(Promised, "", 1, 9)
			s.period(Fault, "node", 2, 3)
			s.hold(lease{by: "Z", name: "z", asked: 4, from: 5, to: 6})
			tt.tell(&s)
			r := s.check()
			wrong := slices.ContainsFunc(r.Violations, func(v Violation) bool { return v.Rule != tt.want })
			if wrong || r.Violates(tt.want) != (tt.want != "") {
				t.Errorf("violations %v, want those of %q", r.Violations, tt.want)
			}
		})
	}
}

func holds(leases ...lease) func(*story) {
	return func(s *story) {
		for _, l := range leases {
			s.hold(l)
		}
	}
}

func TestExclusion(t *testing.T) {
	writer := lease{by: "A", asked: 100, from: 110, to: 200}
	reader := lease{by: "A", asked: 100, from: 110, to: 200, shared: true}
	checkTales(t, []tale{
		{"by turns", "", holds(writer, lease{by: "B", asked: 100, from: 200, to: 300})},
		{"two writers", Exclusion, holds(writer, lease{by: "B", asked: 100, from: 199, to: 300})},
		{"two writers of one process", Exclusion, holds(writer, lease{by: "A", asked: 100, from: 150, to: 160})},
		{"two names", "", holds(writer, lease{by: "B", name: "y", asked: 100, from: 150, to: 300})},
		{"two readers", "", holds(reader, lease{by: "B", asked: 100, from: 150, to: 300, shared: true})},
		{"a reader beside a writer", Exclusion, holds(writer, lease{by: "B", asked: 100, from: 150, to: 160, shared: true})},
		{"a writer beside the first of two readers", Exclusion, holds(reader,
			lease{by: "B", asked: 100, from: 120, to: 130, shared: true}, lease{by: "C", asked: 100, from: 150, to: 160})},
		{"a suspended holder learns of its loss late", "", holds(
			lease{by: "A", asked: 100, from: 110, to: 200, lost: 900}, lease{by: "B", asked: 100, from: 210, to: 300})},
		{"a lease is over when Acquire returns", "", holds(writer, lease{by: "B", asked: 100, from: 150, to: 150, lost: 151})},
	})
}

func TestTokenOrder(t *testing.T) {
	first := lease{by: "A", asked: 100, from: 110, to: 200, token: 7}
	reader := lease{by: "A", asked: 100, from: 110, to: 200, token: 7, shared: true}
	checkTales(t, []tale{
		{"none, although one is promised", TokenOrder, holds(lease{by: "A", asked: 100, from: 110, to: 200, fenced: true})},
		{"growing", "", holds(first, lease{by: "B", asked: 210, from: 220, to: 300, token: 8})},
		{"smaller", TokenOrder, holds(first, lease{by: "B", asked: 210, from: 220, to: 300, token: 6})},
		{"smaller for a waiter", TokenOrder, holds(first, lease{by: "B", asked: 100, from: 220, to: 300, token: 6})},
		{"smaller for another name", "", holds(first, lease{by: "B", name: "y", asked: 210, from: 220, to: 300, token: 6})},
		{"smaller, and won before a suspension", "", holds(first, lease{by: "B", asked: 50, from: 220, to: 220, lost: 221, token: 6})},
		{"the same, whenever it was won", TokenOrder, holds(first, lease{by: "B", asked: 50, from: 220, to: 220, lost: 221, token: 7})},
		{"the same for readers that come together", "", holds(reader, lease{by: "B", asked: 105, from: 120, to: 300, token: 7, shared: true})},
		{"the same for a later reader", TokenOrder, holds(reader, lease{by: "B", asked: 115, from: 120, to: 300, token: 7, shared: true})},
	})
}

func TestKeptNames(t *testing.T) {
	keeper := lease{by: "A", asked: 100, from: 110, to: 120, minHold: 500}
	early := lease{by: "B", asked: 130, from: 400, to: 410}
	after := func(kind Kind, from, to time.Duration) func(*story) {
		return func(s *story) {
			holds(keeper, early)(s)
			s.period(kind, "node", from, to)
		}
	}
	checkTales(t, []tale{
		{"kept from the call on", "", holds(keeper, lease{by: "B", asked: 130, from: 600, to: 610})},
		{"given away", KeptName, holds(keeper, early)},
		{"given away after a fault", KeptName, after(Fault, 200, 300)},
		{"given away after a wipe", "", after(Wipe, 200, 300)},
		{"given away before a wipe", KeptName, after(Wipe, 420, 430)},
		{"the wait for another holder does not count", KeptName, holds(
			lease{by: "C", asked: 90, from: 95, to: 1000},
			lease{by: "A", asked: 100, from: 1010, to: 1020, minHold: 500},
			lease{by: "B", asked: 130, from: 1400, to: 1410})},
	})
}

func TestStaleWrites(t *testing.T) {
	for _, tt := range []struct {
		name  string
		late  Event // of the first holder, after the second has read
		stale int
	}{
		{"without a gate", Event{Kind: DidWrite}, 1},
		{"through a gate", Event{Kind: DidWrite, Gated: true}, 1},
		{"refused", Event{Kind: Refused, Gated: true}, 0},
		{"only a read", Event{Kind: DidRead}, 0},
	} {
		var s story
		s.period(Fault, "A", 150, 400)
		first := s.hold(lease{by: "A", asked: 100, from: 110, to: 200, lost: 400})
		second := s.hold(lease{by: "B", asked: 100, from: 210, to: 500})
		s.add(140, Event{Kind: DidWrite, ID: first, Gated: tt.late.Gated})
		s.add(220, Event{Kind: DidRead, ID: second, Gated: tt.late.Gated})
		s.add(450, Event{Kind: DidWrite, ID: second, Gated: tt.late.Gated})
		tt.late.ID = first
		s.add(401, tt.late)
		r := s.check()
		throughGate := tt.stale > 0 && tt.late.Gated
		if len(r.StaleWrites) != tt.stale || r.Violates(GatedWrite) != throughGate {
			t.Errorf("%s: stale writes %v, violations %v", tt.name, r.StaleWrites, r.Violations)
		}
	}
}

// promised tells a story within the promises, which last from 100 ms to 2 s.
func promised(parts ...func(*story)) func(*story) {
	return func(s *story) {
		s.period(Promised, "", 100, 2000)
		for _, tell := range parts {
			tell(s)
		}
	}
}

func fault(actor string, from, to time.Duration) func(*story) {
	return func(s *story) { s.period(Fault, actor, from, to) }
}

func stall(actor string, from, to time.Duration) func(*story) {
	return func(s *story) { s.stall(actor, from, to) }
}

func waits(by string, from, to time.Duration, outcome Kind) func(*story) {
	return func(s *story) { s.wait(by, from, to, outcome) }
}

func TestLeasesAreKept(t *testing.T) {
	lost := holds(lease{by: "A", asked: 200, from: 210, to: 800, lost: 801})
	checkTales(t, []tale{
		{"lost", LeaseKept, promised(lost)},
		{"lost beyond the promises", "", lost},
		{"won before the promises", "", promised(holds(lease{by: "A", asked: 50, from: 60, to: 150, lost: 151}))},
		{"lost after the promises", "", promised(holds(lease{by: "A", asked: 1900, from: 1910, to: 2100, lost: 2101}))},
		{"lost by a fault of its holder", "", promised(lost, fault("A", 700, 790))},
		{"lost by a fault of a node", LeaseKept, promised(lost, fault("node", 700, 790))},
		{"lost in a stall", "", promised(lost, stall("", 720, 790))},
		{"lost after a brief stall", LeaseKept, promised(lost, stall("", 780, 790))},
		{"lost long after a stall", LeaseKept, promised(lost, stall("", 300, 600))},
		{"lost while another client is suspended", LeaseKept, promised(lost, fault("B", 700, 790), stall("B", 701, 791))},
	})
}

func TestReleasesSucceed(t *testing.T) {
	failed := func(s *story) {
		s.add(400, Event{Kind: ReleaseFailed, ID: s.hold(lease{by: "A", asked: 200, from: 210, to: 300})})
	}
	checkTales(t, []tale{
		{"failed", LeaseKept, promised(failed)},
		{"failed beyond the promises", "", failed},
		{"failed by a fault of its holder", "", promised(failed, fault("A", 350, 360))},
		{"failed in a stall", "", promised(failed, stall("", 310, 390))},
	})
}

func TestAnUnconfirmedReleaseIsOnlyCounted(t *testing.T) {
	var s story
	promised(func(s *story) {
		s.add(400, Event{Kind: Unconfirmed, ID: s.hold(lease{by: "A", asked: 200, from: 210, to: 300})})
	})(&s)
	if r := Check(s.events, patience*ms); r.Unconfirmed != 1 || r.Violates(LeaseKept) {
		t.Errorf("Check returned %+v, want one unconfirmed release and no violation of LeaseKept", r)
	}
}

func TestWaitersAreServed(t *testing.T) {
	late := holds(lease{by: "A", asked: 200, from: 701, to: 710})
	checkTales(t, []tale{
		{"in time", "", promised(holds(lease{by: "A", asked: 200, from: 700, to: 710}))},
		{"late", WaiterServed, promised(late)},
		{"late beyond the promises", "", late},
		{"late by a stall", "", promised(late, stall("B", 300, 310))},
		{"late by its own fault", "", promised(late, fault("A", 300, 310))},
		{"never", WaiterServed, promised(func(s *story) { s.ask(200, lease{by: "A"}) })},
		{"since before the promises", WaiterServed, promised(waits("A", 50, 900, GaveUp))},
		{"mostly after the promises", "", promised(waits("A", 1900, 9000, GaveUp))},
		{"killed while it waited", "", promised(fault("A", 300, 400), func(s *story) {
			s.ask(200, lease{by: "A"})
			s.add(390, Event{Kind: ClientJoined, Actor: "A"})
		})},
		{"late after its own fault", WaiterServed, promised(waits("A", 200, 901, GaveUp), fault("A", 300, 400))},
		{"failed after its own fault", "", promised(waits("A", 200, 500, Failed), fault("A", 300, 400))},
		{"killed before the promises", "", promised(func(s *story) {
			s.ask(20, lease{by: "A"})
			s.add(50, Event{Kind: ClientJoined, Actor: "A"})
		})},
		{"gave up", "", promised(waits("A", 200, 300, GaveUp))},
		{"failed", WaiterServed, promised(waits("A", 200, 300, Failed))},
		{"failed in a stall", "", promised(waits("A", 200, 300, Failed), stall("", 210, 290))},
	})
}

func TestARunMustDoSomething(t *testing.T) {
	grant := holds(lease{by: "A", asked: 10, from: 20, to: 30})
	for name, parts := range map[string][]func(*story){
		"nothing":                      nil,
		"no fault":                     {grant},
		"no grant":                     {fault("node", 1, 2)},
		"no grant within the promises": {grant, promised(fault("node", 200, 300))},
	} {
		var s story
		for _, tell := range parts {
			tell(&s)
		}
		if r := s.check(); !r.Violates(Evidence) {
			t.Errorf("%s: got the violations %v, want one of Evidence", name, r.Violations)
		}
	}
}

func TestALongRunMustTryEachRule(t *testing.T) {
	renewed := holds(lease{by: "A", name: "y", asked: 200, from: 210, to: 400})
	kept := holds(lease{by: "A", asked: 200, from: 210, to: 220, minHold: 300})
	rival := waits("B", 300, 400, GaveUp)
	wipe := func(s *story) { s.period(Wipe, "node", 250, 260) }
	for name, tt := range map[string]struct {
		tell   func(*story)
		covers bool
	}{
		"all":              {promised(renewed, kept, rival), true},
		"no minimum holds": {promised(renewed), true},
		"no promises":      {renewed, false},
		"no renewal":       {promised(kept, rival), false},
		"no rival":         {promised(renewed, kept), false},
		"a wipe":           {promised(renewed, kept, rival, wipe), false},
		"mostly stalled":   {promised(renewed, kept, rival, stall("", 900, 1900)), false},
	} {
		var s story
		s.period(Fault, "node", 2, 3)
		tt.tell(&s)
		r := s.check()
		r.CheckCoverage(s.events, patience*ms)
		if r.Violates(Evidence) == tt.covers {
			t.Errorf("%s: got the violations %v, want Violates(Evidence) to be %v", name, r.Violations, !tt.covers)
		}
	}
}

func TestOutage(t *testing.T) {
	late := lease{by: "B", asked: 100, from: 900, to: 910}
	for _, tt := range []struct {
		name  string
		parts []func(*story)
		want  Span
	}{
		{"one wait", []func(*story){holds(late)}, Span{100, 900}},
		{"behind a holder", []func(*story){holds(late, lease{by: "A", asked: 10, from: 20, to: 700})}, Span{700, 900}},
		{"behind a kept name", []func(*story){holds(late, lease{by: "A", asked: 10, from: 20, to: 30, minHold: 800})}, Span{820, 900}},
		{"another name is granted", []func(*story){holds(late, lease{by: "A", name: "y", asked: 290, from: 300, to: 950})}, Span{300, 900}},
		{"tried again", []func(*story){waits("B", 10, 50, Failed), holds(late)}, Span{10, 900}},
		{"not wanted in between", []func(*story){waits("B", 10, 50, GaveUp), holds(late)}, Span{100, 900}},
	} {
		var s story
		for _, tell := range tt.parts {
			tell(&s)
		}
		if got := s.check().Outage; got != (Span{tt.want.From * ms, tt.want.To * ms}) {
			t.Errorf("%s: got the outage %v, want %v", tt.name, got, Span{tt.want.From * ms, tt.want.To * ms})
		}
	}
}
