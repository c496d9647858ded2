package explore

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

type namedConfig struct {
	name string
	Config
}

// callers gives each letter a process: w writes, r reads, t only tries, p passes its lease on.
// W and R hold for a second, which is when waiters enter again.
func callers(letters string) (all []Caller) {
	for i, letter := range letters {
		c := map[rune]Caller{
			'r': {Mode: protocol.Shared}, 't': {Tries: true}, 'p': {Passes: true},
			'W': {Holds: time.Second}, 'R': {Mode: protocol.Shared, Holds: time.Second},
		}[letter]
		c.Process = i
		all = append(all, c)
	}
	return all
}

const (
	// beat is how often a waiter enters again.
	beat = time.Second
	// brief is time enough for back-offs and timeouts, and too little for a beat.
	brief = beat / 2
	// lapse is what a process costs that has stopped in the queue.
	lapse = protocol.QueueTTL*time.Millisecond + beat
)

var (
	ww, wr, rw, www = callers("ww"), callers("wr"), callers("rw"), callers("www")

	ofOne = []Caller{{}, {Process: 1}, {Process: 1}}
	// successor has a waiter in the holder's process, which makes an early round.
	successor = []Caller{{}, {}, {Process: 1}}
	deadAhead = []Caller{{}, {Process: 1, Dies: true}, {Process: 2}}
	// long holds for longer than a lease or a place lasts by itself.
	long = []Caller{{Holds: lapse}, {Process: 1}, {Process: 1}, {Process: 2}}

	oneDown = [maxProcesses]uint8{0b100, 0b100, 0b100}
	apart   = [maxProcesses]uint8{0b001, 0b010, 0b100}
	uneven  = [maxNodes]uint64{120, 40, 80}

	network  = []Kind{LoseWake, Reset, Delay}
	anything = []Kind{Cancel, LoseWake, Reset, Delay, Die, Stop, Break}
)

// make test explores the small configurations, make suite NAME=explore the medium ones, and make soak the large ones.
var small = []namedConfig{
	{"two writers", Config{Nodes: 1, Callers: ww, Split: true}},
	{"two nodes", Config{Nodes: 2, Callers: ww, Detours: 3}},
	{"three writers", Config{Nodes: 1, Callers: www, Prompt: true}},
	{"a writer between readers", Config{Nodes: 1, Callers: callers("rwr"), Prompt: true}},
	{"readers go together", Config{Nodes: 1, Callers: callers("wRr"), Settled: 3}},
	{"equal proposals", Config{Nodes: 1, Callers: ww, Tie: true, Split: true}},
	{"counters ahead", Config{Nodes: 3, Callers: ww, Cut: apart, Counters: uneven, Prompt: true}},
	{"counters ahead of a reader", Config{Nodes: 3, Callers: rw, Cut: apart, Counters: [maxNodes]uint64{2: 40}, Prompt: true}},
	{"floors ahead", Config{Nodes: 3, Callers: ww, Cut: apart, Floors: uneven, Prompt: true}},
	{"a lease is deleted", Config{Nodes: 1, Callers: ww, Counters: uneven, Split: true, Faults: 1, Of: []Kind{Free}, Within: brief}},
	{"a waiter cancels", Config{Nodes: 1, Callers: www, Settled: 3, Faults: 1, Of: []Kind{Cancel}}},
	{"two of one process", Config{Nodes: 1, Callers: ofOne, Settled: 1}},
	{"an early round", Config{Nodes: 1, Callers: successor, Settled: 1, Split: true}},
	{"a handle", Config{Nodes: 1, Callers: callers("wpw")}},
	{"a kept name", Config{Nodes: 3, Callers: wr, Kept: brief, Within: beat, Detours: 1}},
	{"a long hold", Config{Nodes: 1, Callers: long, Settled: 4, Within: lapse, Prompt: true}},
	{"a dead process ahead", Config{Nodes: 2, Callers: deadAhead, Settled: 3}},
	{"the network fails", Config{Nodes: 1, Callers: ww, Faults: 1, Of: network, Within: beat + brief, Prompt: true}},
	{"a connection breaks", Config{Nodes: 3, Callers: ww, Settled: 2, Faults: 1, Of: []Kind{Reset}, Within: beat, Detours: 1, Prompt: true}},
	{"a process dies", Config{Nodes: 1, Callers: ww, Faults: 1, Of: []Kind{Die}, Within: ttl + beat}},
	{"a process stops", Config{Nodes: 1, Callers: www, Settled: 3, Faults: 1, Of: []Kind{Stop}, Within: lapse + brief}},
	{"a lease is broken", Config{Nodes: 2, Callers: long[:2], Settled: 2, Faults: 1, Of: []Kind{Break}, Within: lapse, Prompt: true}},
}

var medium = []namedConfig{
	{"1 node, three writers", Config{Nodes: 1, Callers: www, Split: true}},
	{"1 node, two faults", Config{Nodes: 1, Callers: ww, Faults: 2, Of: anything, Within: 2 * lapse, Prompt: true}},
	{"2 nodes, two writers", Config{Nodes: 2, Callers: ww}},
	{"2 nodes, a holder and two writers", Config{Nodes: 2, Callers: www, Settled: 1, Prompt: true}},
	{"2 nodes, a writer between readers", Config{Nodes: 2, Callers: callers("rwr"), Settled: 1, Prompt: true}},
	{"2 nodes, readers behind a writer", Config{Nodes: 2, Callers: callers("wrr"), Settled: 2, Prompt: true}},
	{"2 nodes, one of three cancels", Config{Nodes: 2, Callers: www, Settled: 2, Faults: 1, Of: []Kind{Cancel}, Prompt: true}},
	{"2 nodes, a handle", Config{Nodes: 2, Callers: callers("wpw"), Prompt: true}},
	{"2 nodes, one only tries", Config{Nodes: 2, Callers: callers("wwt"), Settled: 2, Within: brief}},
	{"2 nodes, equal proposals", Config{Nodes: 2, Callers: ww, Tie: true, Split: true, Prompt: true}},
	{"3 nodes, a holder and a writer", Config{Nodes: 3, Callers: ww, Settled: 1, Split: true}},
	{"3 nodes, two writers", Config{Nodes: 3, Callers: ww}},
	{"3 nodes, writer and reader", Config{Nodes: 3, Callers: wr, Prompt: true}},
	{"3 nodes, reader and writer", Config{Nodes: 3, Callers: rw, Prompt: true}},
	{"3 nodes, equal proposals", Config{Nodes: 3, Callers: ww, Tie: true}},
	{"3 nodes, writers reach two each", Config{Nodes: 3, Callers: ww, Cut: apart, Counters: uneven, Split: true}},
	{"3 nodes, reader and writer reach two each", Config{Nodes: 3, Callers: rw, Cut: apart, Counters: uneven, Split: true}},
	{"3 nodes, three reach two each", Config{Nodes: 3, Callers: callers("wrw"), Cut: apart, Detours: 6}},
	{"3 nodes, one is down", Config{Nodes: 3, Callers: ww, Cut: oneDown, Split: true, Prompt: true}},
	{"3 nodes, three writers", Config{Nodes: 3, Callers: www, Counters: uneven, Split: true, Detours: 4}},
	{"3 nodes, a handle", Config{Nodes: 3, Callers: callers("wpw"), Counters: uneven, Detours: 4}},
	{"3 nodes, an early round", Config{Nodes: 3, Callers: successor, Settled: 1, Detours: 3}},
	{"3 nodes, a kept name", Config{Nodes: 3, Callers: wr, Kept: brief, Within: beat, Detours: 3}},
	{"3 nodes, a lease is deleted", Config{Nodes: 3, Callers: ww, Counters: uneven, Faults: 1, Of: []Kind{Free}, Detours: 2}},
	{"3 nodes, the network fails", Config{Nodes: 3, Callers: ww, Faults: 1, Of: network, Within: brief, Detours: 2}},
	{"3 nodes, any fault", Config{Nodes: 3, Callers: callers("Wrw"), Faults: 1, Of: anything, Within: beat + lapse + brief, Detours: 1}},
}

var large = []namedConfig{
	{"2 nodes, split frames", Config{Nodes: 2, Callers: ww, Split: true}},
	{"2 nodes, three writers", Config{Nodes: 2, Callers: www, Detours: 7, Prompt: true}},
	{"2 nodes, a holder and two readers", Config{Nodes: 2, Callers: callers("wrr"), Settled: 1, Prompt: true}},
	{"2 nodes, any fault", Config{Nodes: 2, Callers: ww, Faults: 1, Of: anything, Within: lapse + brief, Detours: 4, Prompt: true}},
	{"3 nodes, writer and reader", Config{Nodes: 3, Callers: wr}},
	{"3 nodes, reader and writer", Config{Nodes: 3, Callers: rw}},
	{"3 nodes, split frames", Config{Nodes: 3, Callers: ww, Split: true, Detours: 7, Prompt: true}},
	{"3 nodes, a counter ahead", Config{Nodes: 3, Callers: ww, Counters: [maxNodes]uint64{40}, Prompt: true}},
	{"3 nodes, one cancels", Config{Nodes: 3, Callers: ww, Faults: 1, Of: []Kind{Cancel}, Prompt: true}},
	{"3 nodes, two faults", Config{Nodes: 3, Callers: wr, Faults: 2, Of: anything, Within: 2 * lapse, Detours: 1, Prompt: true}},
}
