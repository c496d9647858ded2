package difftest

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/testutil/soak"
)

// member returns the Enter of the nth of a crowd, and the id of its lease.
func member(n int, mode protocol.Mode) (protocol.Op, string) {
	place := protocol.Place{Waiter: fmt.Sprintf("%024x", n), Client: clientA, Mode: mode}
	return protocol.Op{Kind: protocol.Enter, Name: "x", Place: place.String(), Ticket: uint64(n), Mode: mode, TTL: longTTL}, place.Waiter + "00000000"
}

// crowd returns operations of the kinds for each member from first to last.
func crowd(first, last int, mode protocol.Mode, kinds ...protocol.Kind) (ops []protocol.Op) {
	for n := first; n <= last; n++ {
		o, id := member(n, mode)
		for _, kind := range kinds {
			ops = append(ops, as(kind, id, o))
		}
	}
	return ops
}

// The work of the server grows with a crowd, not with its square. The name is free after each
// member, which is the worst case.
// Faults: B106.
func TestACrowdCostsEachMemberLittleAtScale(t *testing.T) {
	t.Parallel()
	writers := 1000
	if soak.On() {
		writers = 5000
	}
	for mode, size := range map[protocol.Mode]int{protocol.Shared: 1000, protocol.Exclusive: writers} {
		f := setUp(t)
		listen(f, f.node)
		f.do("CONFIG", "RESETSTAT")
		ops := append(crowd(1, size, mode, protocol.Enter), crowd(1, size, mode, protocol.Enter, protocol.Acquire, protocol.Release)...)
		for call := range slices.Chunk(ops, 256) {
			if other := strings.Trim(codesOf(f.answers(call...)), "TQGY"); other != "" {
				t.Fatalf("mode %d: %s", mode, other)
			}
		}
		commands := 0
		for _, n := range f.stats() {
			commands += n
		}
		if commands > 100*len(ops) || f.do("EXISTS", f.keys.Queue("x"), writersKey(f.keys, "x"), f.keys.Readers("x")) != "0" {
			t.Errorf("mode %d: %d commands for %d operations, or keys are left", mode, commands, len(ops))
		}
	}
}

// Each reader of a crowd is woken when its way is cleared, even if it was woken a moment ago.
func TestACrowdOfReadersIsWoken(t *testing.T) {
	f := setUp(t)
	l := listen(f, f.node)
	wantWoken := func(first, last int, ops ...protocol.Op) {
		t.Helper()
		f.answers(ops...)
		f.do("PUBLISH", f.keys.Channel(clientA), sentinel)
		woken := map[string]bool{}
		for wake := l.next(t); wake.Name == "x"; wake = l.next(t) {
			woken[wake.Place] = true
		}
		for n := first; n <= 100; n++ {
			if o, _ := member(n, protocol.Shared); woken[o.Place] != (n <= last) {
				t.Fatalf("reader %d woken: %v", n, woken[o.Place])
			}
		}
	}
	writer, _ := member(50, protocol.Exclusive)
	dead := writer
	dead.Place = strings.Replace(dead.Place, clientA, clientB, 1)
	f.answers(append([]protocol.Op{acquire(idA, longTTL), writer}, crowd(1, 100, protocol.Shared, protocol.Enter)...)...)
	wantWoken(1, 50, op(protocol.Release, idA))
	wantWoken(51, 100, as(protocol.Release, "", writer))
	wantWoken(1, 100, acquire(idA, longTTL), op(protocol.Release, idA))
	wantWoken(51, 100, writer, as(protocol.Release, "", writer))

	f.answers(append(crowd(1, 1, protocol.Shared, protocol.Acquire), dead)...)
	f.do("ZREM", f.keys.Clients(), clientB)
	wantWoken(51, 100, crowd(2, 2, protocol.Shared, protocol.Enter)...)
}

// BenchmarkCall measures calls of one kind. Each reports the time that the server spent in the script.
func BenchmarkCall(b *testing.B) {
	for _, size := range []int{1, 256} {
		ops := map[protocol.Kind][]protocol.Op{}
		for kind := protocol.Acquire; kind <= protocol.Enter; kind++ {
			for i := range size {
				ops[kind] = append(ops[kind], protocol.Op{Kind: kind, Name: fmt.Sprint("n", i), ID: idA, TTL: longTTL})
			}
		}
		for _, kind := range []protocol.Kind{protocol.Release, protocol.Extend} {
			b.Run(fmt.Sprint(kind.String(), size), func(b *testing.B) {
				setUp(b).measure(b, func(int) (before, measured []protocol.Op) { return ops[protocol.Acquire], ops[kind] })
			})
		}
	}
}

// BenchmarkLine measures the two scripts of a turn among 32 writers.
func BenchmarkLine(b *testing.B) {
	writer := func(n int, kind protocol.Kind) []protocol.Op { return crowd(n, n, protocol.Exclusive, kind) }
	for _, kind := range []protocol.Kind{protocol.Release, protocol.Enter} {
		b.Run(kind.String(), func(b *testing.B) {
			f := setUp(b)
			listen(f, f.node)
			f.answers(crowd(0, 31, protocol.Exclusive, protocol.Enter)...)
			f.measure(b, func(n int) (before, measured []protocol.Op) {
				if kind == protocol.Enter {
					return append(writer(n, protocol.Release), writer(n+1, protocol.Acquire)...), writer(n+32, kind)
				}
				return append(writer(n, protocol.Acquire), writer(n+32, protocol.Enter)...), writer(n, kind)
			})
		})
	}
}

// measure reports the median of the time that the server spent in the script of the measured call.
func (f *realNode) measure(b *testing.B, round func(n int) (before, measured []protocol.Op)) {
	var spent []int
	usec := regexp.MustCompile(`cmdstat_evalsha:calls=1,usec=(\d+)`)
	for b.Loop() {
		before, measured := round(len(spent))
		f.answers(before...)
		f.do("CONFIG", "RESETSTAT")
		f.answers(measured...)
		n, _ := strconv.Atoi(usec.FindStringSubmatch(f.do("INFO", "commandstats"))[1])
		spent = append(spent, n)
	}
	slices.Sort(spent)
	b.ReportMetric(float64(spent[len(spent)/2]), "server-µs")
}
