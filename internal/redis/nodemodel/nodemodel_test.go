package nodemodel

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"example.com/redlock/internal/redis/protocol"
)

const (
	idA = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	idB = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
	idC = "cccccccccccccccccccccccccccccccc"

	now    = int64(1785000000_000_000) // µs
	nowMS  = now / 1000
	maxTTL = 1000 // ms

)

var (
	keys     = protocol.Keyspace{Namespace: "redlock"}
	conf     = protocol.Conf{Epoch: 1, Protocol: protocol.Version, N: 3, Q: 2, MaxTTL: maxTTL, Members: "m"}
	ourGuard = protocol.Guard{Incarnation: New("r1").Incarnation(), Conf: conf.String()}.String()
	leaseKey = keys.Lease("x")
	shard    = format(uint64(protocol.Shard("x")))
)

func call(ops ...protocol.Op) *protocol.Call {
	for i := range ops {
		if ops[i].Name == "" {
			ops[i].Name = "x"
		}
	}
	return &protocol.Call{Keys: keys, Guard: ourGuard, MaxTTL: maxTTL, Ops: ops}
}

// state is a node's data in a form to compare: the lease of x with its
// remaining time, and the counter of its shard.
func state(n *Node) string {
	v, ok := n.Get(leaseKey, now)
	text := "-"
	if ok {
		text = fmt.Sprintf("%s %d", v.Text, v.left(now))
	}
	counter := strings.TrimPrefix(format(n.Score(keys.Counters(), shard)), "0")
	return strings.NewReplacer(idA, "A", idB, "B", idC, "C").Replace(text + " F" + counter)
}

// The rules, one line each: what is stored for x, the operation, the answer,
// what is stored then. A, B and C stand for attempt ids.
func TestRules(t *testing.T) {
	acquire := protocol.Op{Kind: protocol.Acquire, ID: idA, Expires: nowMS + 300, Token: 50}
	with := func(op protocol.Op, change func(*protocol.Op)) protocol.Op { change(&op); return op }
	late := func(op *protocol.Op) { op.Expires = nowMS - 1 }
	extend := protocol.Op{Kind: protocol.Extend, ID: idA, TTL: 300}
	join := protocol.Op{Kind: protocol.Join, ID: idA, Expires: nowMS + 300, Token: 50, Owner: "o p"}
	raise := protocol.Op{Kind: protocol.Raise, ID: idA, Token: 50}
	replace := protocol.Op{Kind: protocol.Replace, ID: idA, NewID: idC, Expires: nowMS + 300, Token: 50}
	release := protocol.Op{Kind: protocol.Release, ID: idA}
	breaks := protocol.Op{Kind: protocol.Break, ID: idA}
	breakNow := protocol.Op{Kind: protocol.Break, ID: idA, Now: true}
	inspect := protocol.Op{Kind: protocol.Inspect}

	for _, test := range []struct {
		rule   string
		stored string // of x: value and remaining time, -1 for no end; empty for none
		f      string // the shard's counter
		op     protocol.Op
		answer string
		after  string
	}{
		{"blank", "", "", acquire, "granted", "A:50 300 F50"},
		{"the number was given out", "", "70", acquire, "granted after 70", "A:50 300 F70"},
		{"a counter that is used up", "", "9007199254740991", acquire, "bad", "A:50 300 F9007199254740991"},
		{"owner label", "", "", with(acquire, func(op *protocol.Op) { op.Owner = "o p" }), "granted", "A:50 o p 300 F50"},
		{"own lease", "A:7 100", "7", acquire, "refused after 7", "A:7 100 F50"},
		{"held", "B:7 o p 100", "7", acquire, "refused after 7", "B:7 o p 100 F50"},
		{"foreign: not touched", "else -1", "", acquire, "refused", "else -1 F50"},
		{"read late", "", "", with(acquire, late), "stale", "- F50"},
		{"no end", "", "", with(acquire, func(op *protocol.Op) { op.Expires = 0 }), "bad", "- F50"},

		{"a reader", "", "7", shared(idA), "granted after 7", "~readers 300 F50"},
		{"a reader that is read late", "", "", with(shared(idA), late), "stale", "- F"},
		{"a reader and a writer", "B:7 100", "", shared(idA), "refused", "B:7 100 F50"},
		{"a reader and broken readers", "~broken ~readers 100", "", shared(idA), "refused", "~broken ~readers 100 F50"},
		{"a reader and those of protocol 1", "~shared 100", "", shared(idA), "refused", "~shared 100 F50"},

		{"extend", "A:7 o 100", "", extend, "done", "A:7 o 300 F"},
		{"extend never shortens", "A:7 500", "", extend, "done", "A:7 500 F"},
		{"extend does not create", "", "", extend, "absent", "- F"},
		{"extend of a broken lease", "~broken A:7 100", "9", extend, "broken 7 100 A", "~broken A:7 100 F9"},
		{"extend of another's", "B:7 100", "9", extend, "held 7 100 B", "B:7 100 F9"},

		{"join", "", "7", join, "done after 7", "A:50 o p 300 F50"},
		{"join does not lower the counter", "", "70", join, "done after 70", "A:50 o p 300 F70"},
		{"join of the own lease", "A:7 100", "", join, "done", "A:7 300 F50"},
		{"join never shortens", "A:7 500", "", join, "done", "A:7 500 F50"},
		{"join where another is", "B:7 100", "", join, "held 7 100 B", "B:7 100 F"},
		{"a late join", "", "", with(join, late), "stale", "- F"},
		{"join with a counter that is used up", "", "9007199254740991", join, "bad", "- F9007199254740991"},

		{"raise", "A:7 o 100", "7", raise, "done after 7", "A:50 o 100 F50"},
		{"raise of a broken lease", "~broken A:7 100", "7", raise, "broken 7 100 A", "~broken A:7 100 F7"},
		{"raise of another's", "B:7 100", "7", raise, "held 7 100 B", "B:7 100 F7"},
		{"raise of none", "", "", raise, "absent", "- F"},

		{"replace", "A:7 o 100", "7", replace, "granted after 7", "C:50 300 F50"},
		{"replace keeps the time", "A:7 500", "7", replace, "granted after 7", "C:50 500 F50"},
		{"replace again", "C:50 100", "50", replace, "granted after 50", "C:50 300 F50"},
		{"replace of another's", "B:7 100", "7", replace, "held 7 100 B", "B:7 100 F7"},
		{"replace of a broken lease", "~broken A:7 100", "", replace, "broken 7 100 A", "~broken A:7 100 F"},
		{"a late replace", "A:7 100", "", with(replace, late), "stale", "A:7 100 F"},

		{"release", "A:7 o 100", "", release, "done", "- F"},
		{"release of a broken lease", "~broken A:7 100", "", release, "done", "- F"},
		{"release of none", "", "", release, "absent", "- F"},
		{"more time than a lease has is cut", "B:7 1251", "", release, "held 7 1000 B", "B:7 1000 F"},
		{"a little more is not", "B:7 1250", "", release, "held 7 1250 B", "B:7 1250 F"},
		{"no end is cut", "~broken B:7 -1", "", release, "broken 7 1000 B", "~broken B:7 1000 F"},
		{"a foreign value is not", "else -1", "", release, "foreign 0 -1", "else -1 F"},

		{"break", "A:7 o 100", "", breaks, "done", "~broken A:7 o 100 F"},
		{"break of a lease without end", "A:7 -1", "", breaks, "done", "~broken A:7 1000 F"},
		{"break again", "~broken A:7 100", "", breaks, "done", "~broken A:7 100 F"},
		{"break now", "~broken A:7 100", "", breakNow, "done", "- F"},
		{"a late break", "B:7 100", "", breakNow, "held 7 100 B", "B:7 100 F"},
		{"a late break of a broken one", "~broken B:7 100", "", breaks, "broken 7 100 B", "~broken B:7 100 F"},
		{"break of a foreign value", "else 100", "", breakNow, "foreign 0 100", "else 100 F"},
		{"break of none", "", "", breaks, "absent", "- F"},

		{"inspect", "A:7 o p 2000", "9", inspect, "held 7 2000 A o p", "A:7 o p 2000 F9"},
		{"inspect of none", "", "", inspect, "absent", "- F"},
	} {
		n := introduced(t)
		if test.stored != "" {
			i := strings.LastIndexByte(test.stored, ' ')
			var left int64
			fmt.Sscan(test.stored[i+1:], &left)
			v := Value{Text: expand(test.stored[:i]), Expires: nowMS + left}
			if left < 0 {
				v.Expires = 0
			}
			n.Set(leaseKey, v)
		}
		if counter, ok := protocol.ParseNumber(test.f); ok {
			n.SetScore(keys.Counters(), shard, counter)
		}
		a := n.Apply(call(test.op), now).Answers[0]
		if got := describe(a); got != test.answer {
			t.Errorf("%s: answered %q, want %q", test.rule, got, test.answer)
		}
		if got := state(n); got != test.after {
			t.Errorf("%s: left %q, want %q", test.rule, got, test.after)
		}
	}
}

// Only a caller that knows the node's guard may cut a lease, and Replace never shortens one by itself.
func TestReplaceWithoutTheGuardLeavesAKeyWithoutAnEnd(t *testing.T) {
	n := introduced(t)
	n.Set(leaseKey, Value{Text: expand("A:7")})
	c := call(protocol.Op{Kind: protocol.Replace, ID: idA, NewID: idC, Expires: nowMS + 300, Token: 50})
	c.Guard = protocol.Guard{Incarnation: protocol.AnyIncarnation, Conf: conf.String()}.String()
	n.Apply(c, now)
	if got, want := state(n), "C:50 -1 F50"; got != want {
		t.Errorf("left %q, want %q", got, want)
	}
}

func introduced(t *testing.T) *Node {
	t.Helper()
	n := New("r1")
	if h := n.Hello(protocol.Hello{Keys: keys, Conf: conf, Intent: protocol.IntentDeclareNew}, now); h.Standing != protocol.StandingNew || h.Guard != ourGuard {
		t.Fatalf("the first Hello returned %+v, want StandingNew and the guard %q", h, ourGuard)
	}
	return n
}

func expand(text string) string {
	return strings.NewReplacer("A:", idA+":", "B:", idB+":", "C:", idC+":").Replace(text)
}

func describe(a protocol.Answer) string {
	text := a.Code.String()
	if a.Counter > 0 {
		text += fmt.Sprintf(" after %d", a.Counter)
	}
	switch a.Code {
	case protocol.Failed:
		return "bad"
	case protocol.Held, protocol.Broken:
		text += strings.TrimSuffix(fmt.Sprintf(" %d %d %s %s", a.Token, a.Remaining, a.Holder, a.Owner), " ")
	case protocol.Foreign:
		text += fmt.Sprintf(" %d %d", a.Token, a.Remaining)
	}
	return strings.NewReplacer(idA, "A", idB, "B", idC, "C").Replace(text)
}

func TestValuesThatAreOurs(t *testing.T) {
	for text, want := range map[string]bool{
		idA + ":7": true, idA + ":7 o": true, idA + ":7 ": true, idA + ":007": true, "~broken " + idA + ":7": true,
		"": false, idA: false, idA + ":": false, idA + ":7x": false, idA + ":-7": false, idA[1:] + ":7": false, idA + "a:7": false,
		strings.ToUpper(idA) + ":7": false, "~broken": false, "~broken ~broken " + idA + ":7": false, "~shared": false,
		idA + ":9007199254740991": true, idA + ":9007199254740992": false, idA + ":00000000000000007": false,
	} {
		if _, ours := parseLease(text); ours != want {
			t.Errorf("%q: ours %v, want %v", text, ours, want)
		}
	}
}

func TestScriptsNeedTheGuard(t *testing.T) {
	kinds := []protocol.Kind{protocol.Enter, protocol.Extend, protocol.Join, protocol.Raise, protocol.Replace, protocol.Release, protocol.Break, protocol.Inspect}
	for name, spoil := range map[string]func(*Node, *protocol.Call){
		"blank":               func(n *Node, _ *protocol.Call) { n.Flush() },
		"another incarnation": func(n *Node, _ *protocol.Call) { n.Set(keys.Guard(), Value{Text: "x" + ourGuard}) },
		"another conf":        func(_ *Node, c *protocol.Call) { c.Guard += "x" },
		"nothing wanted":      func(n *Node, c *protocol.Call) { n.Flush(); c.Guard = "" },
		"no process": func(n *Node, c *protocol.Call) {
			n.Restart("", true)
			n.Set(keys.Guard(), Value{Text: "|x"})
			c.Guard = "|x"
		},
	} {
		for _, kind := range kinds {
			n := introduced(t)
			n.Set(leaseKey, Value{Text: idA + ":7", Expires: nowMS + 100})
			c := call(protocol.Op{Kind: kind, ID: idA, NewID: idC, TTL: 300, Expires: nowMS + 300, Token: 50})
			spoil(n, c)
			before := n.AppendState(nil, now)
			r := n.Apply(c, now)
			if (r.Answers[0].Code == protocol.NoGuard) != kind.Guarded() {
				t.Errorf("%s: kind %d: %v", name, kind, r.Answers[0].Code)
			}
			if kind.Guarded() && !bytes.Equal(before, n.AppendState(nil, now)) {
				t.Errorf("%s: kind %d: the state changed", name, kind)
			}
		}
	}
}

func TestOnlyTheRightGuardCuts(t *testing.T) {
	n := introduced(t)
	n.Set(leaseKey, Value{Text: idB + ":7", Expires: nowMS + 5000})
	c := call(release(idA, ""))
	c.Guard += "x"
	if a := n.Apply(c, now).Answers[0]; a.Remaining != 5000 {
		t.Errorf("a release with another guard returned %+v, want Remaining 5000", a)
	}
}

func TestTrailer(t *testing.T) {
	n := introduced(t)
	n.Restart("r2", true)
	c := call(exclusive(idA))
	got := n.Apply(c, now).Trailer
	if want := (protocol.Trailer{Time: now, Guard: ourGuard, Incarnation: n.Incarnation()}); got != want {
		t.Errorf("the trailer is %+v, want %+v", got, want)
	}
	c.Durable = true
	for _, logs := range []bool{false, true} {
		n.SetLog(logs)
		if got := n.Trailer(c, now); (got.Incarnation != "") != logs {
			t.Errorf("logs %v: %+v", logs, got)
		}
	}
	if got := n.Apply(call(release(idA, "")), now).Trailer; got != (protocol.Trailer{}) {
		t.Errorf("behind a release: %+v", got)
	}
}

func TestAnotherFrameBetweenSetAndCount(t *testing.T) {
	n, c := introduced(t), call(exclusive(idA), exclusive(idB))
	set := n.FrameSet(c, c.Ops[0], now)
	b := describe(n.Do(c, c.Ops[1], now))
	if a := describe(n.FrameCount(c, c.Ops[0], set, now)); a != "granted after 50" || b != "refused" {
		t.Errorf("%s, and between: %s", a, b)
	}
}

func TestWrongTypes(t *testing.T) {
	f := newFixture(t)
	f.SetField(leaseKey, "a", "b")
	f.want(protocol.Refused, exclusive(idA))
	f.want(protocol.Refused, shared(idA))
	for kind := protocol.Extend; kind <= protocol.Enter; kind++ {
		f.want(protocol.WrongType, protocol.Op{Kind: kind, ID: idA, NewID: idC, TTL: 300, Expires: nowMS + 300, Place: writerA})
	}
	f.Delete(leaseKey)
	f.Set(keys.Counters(), Value{Text: "x"})
	f.want(protocol.Failed, exclusive(idA))
	f.want(protocol.Done, release(idA, writerA))
}

func TestExpiry(t *testing.T) {
	n := introduced(t)
	n.Set(leaseKey, Value{Text: idA + ":7", Expires: nowMS})
	if _, ok := n.Get(leaseKey, now+999); !ok {
		t.Error("gone within its last millisecond")
	}
	if _, ok := n.Get(leaseKey, now+1000); ok {
		t.Error("there after its last millisecond")
	}
	if _, ok := n.Get(leaseKey, now); ok {
		t.Error("came back with the clock")
	}
}

func TestCloneAndState(t *testing.T) {
	n := introduced(t)
	n.Apply(call(exclusive(idA)), now)
	c := n.Clone()
	if !bytes.Equal(n.AppendState(nil, now), c.AppendState(nil, now)) {
		t.Error("a clone differs")
	}
	c.Apply(call(protocol.Op{Kind: protocol.Acquire, ID: idB, Expires: nowMS + 300, Name: "y"}), now)
	c.Restart("r2", true)
	if bytes.Equal(n.AppendState(nil, now), c.AppendState(nil, now)) {
		t.Error("different nodes look the same")
	}
	if _, ok := n.Get(keys.Lease("y"), now); ok {
		t.Error("a clone shares data")
	}
	// Only remaining times count, and what has expired does not.
	late := introduced(t)
	late.Apply(call(protocol.Op{Kind: protocol.Acquire, ID: idA, Expires: nowMS + 305, Token: 50}), now+5000)
	for _, node := range []*Node{n, late} {
		node.Delete(keys.Trace("x")) // its text has an absolute time
	}
	if !bytes.Equal(n.AppendState(nil, now), late.AppendState(nil, now+5000)) {
		t.Error("the absolute time is part of the state")
	}
	before := n.AppendState(nil, now+1e6)
	n.Sweep(now + 1e6)
	if !bytes.Equal(before, n.AppendState(nil, now+1e6)) {
		t.Error("an expired key is part of the state")
	}
}

// What stays is on a page, also if the key at which the next one was to begin
// goes.
func TestScanWhileKeysComeAndGo(t *testing.T) {
	n := introduced(t)
	n.Delete(keys.Evictions()) // the pages below count on the node's other keys
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		n.Set(keys.Lease(name), Value{Text: idA + ":1"})
	}
	n.Set(keys.Lease("b2"), Value{Text: idA + ":1", Expires: now / 1000})
	scan := protocol.Scan{Keys: keys, Pattern: "*", Count: 2}
	var names []string
	for pages := 0; ; pages++ {
		r := n.Scan(scan, now+1e6)
		names = append(names, r.Names...)
		n.Delete(r.Next)
		n.Set(keys.Lease("a0"), Value{Text: "x"})
		if scan.Cursor = r.Next; scan.Cursor == "" {
			break
		}
	}
	if got := strings.Join(names, " "); got != "a b d" && got != "b d e" {
		t.Errorf("found %s", got)
	}
	if r := n.Scan(protocol.Scan{Keys: keys, Pattern: "[", Count: 2}, now); len(r.Names) > 0 {
		t.Errorf("a pattern that is none matches %q", r.Names)
	}
}
