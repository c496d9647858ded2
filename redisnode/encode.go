package redisnode

import (
	"slices"
	"strconv"
	"strings"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/redisnode/internal/resp"
)

// operations carries out everything in a call that is no plain command.
var operations = newScript("constants", "call", "handover", "lease", "queue", "operations", "counting", "reclaim", "kept", "dispatch")

// encoder writes calls in the form that servers read, without allocating.
type encoder struct {
	out     []byte
	words   int    // how many arguments were written since it was last reset
	scratch []byte // an argument whose length is not yet known
	keys    layout
	loaded  bool // the connection has carried the script
}

// layout has the keys of a keyspace ready to be written.
type layout struct {
	of                 protocol.Keyspace
	guard, counters    string
	lease, queue, kept affixes
	// declared names a lock among the keys of a script. It is in the namespace even with plain
	// keys, because a server refuses the whole run for one declared key that the user may not use.
	declared affixes
}

// affixes surround the name of a lock in a key.
type affixes struct{ prefix, suffix string }

func (l *layout) use(k protocol.Keyspace) {
	if l.of == k && l.guard != "" {
		return
	}
	around := func(key func(name string) string) affixes {
		sample := key("?")
		at := strings.LastIndexByte(sample, '?')
		return affixes{sample[:at], sample[at+1:]}
	}
	spaced := protocol.Keyspace{Namespace: k.Namespace, Tag: k.Tag}
	*l = layout{k, k.Guard(), k.Counters(), around(k.Lease), around(k.Queue), around(k.Kept), around(spaced.Lease)}
}

// command begins a command that has so many arguments.
func (e *encoder) command(name string, arguments int) {
	e.out = resp.AppendArray(e.out, 1+arguments)
	e.word(name)
}

func (e *encoder) word(text string) {
	e.words++
	e.out = resp.AppendBulk(e.out, text)
}

// scratchWord writes an argument that was put together in e.scratch.
func (e *encoder) scratchWord(text []byte) {
	e.words++
	e.out = resp.AppendBulk(e.out, text)
	e.scratch = text[:0]
}

func (e *encoder) number(n int64) { e.scratchWord(strconv.AppendInt(e.scratch, n, 10)) }

func (e *encoder) shard(op *protocol.Op) { e.number(int64(protocol.Shard(op.Name))) }

func (e *encoder) key(a affixes, name string) {
	e.scratchWord(append(append(append(e.scratch, a.prefix...), name...), a.suffix...))
}

// lease writes the value of an exclusive lease.
func (e *encoder) lease(id string, op *protocol.Op) {
	value := strconv.AppendUint(append(append(e.scratch, id...), ':'), op.Token, 10)
	if op.Owner != "" {
		value = append(append(value, ' '), op.Owner...)
	}
	e.scratchWord(value)
}

func (e *encoder) trailer(c *protocol.Call, splitInfo bool) {
	e.command("TIME", 0)
	e.command("GET", 1)
	e.word(e.keys.guard)
	for _, command := range infoIdentity(c, splitInfo) {
		e.out = resp.AppendCommand(e.out, command)
	}
	if c.Durable {
		e.out = resp.AppendCommand(e.out, infoPersistence)
	}
}

// scriptRun is how the script is to carry out some operations of a call.
type scriptRun struct {
	mode evalMode
	// merged lets it read several leases with one command.
	merged bool
	// withTrailer makes it also read the clock and the guard.
	withTrailer bool
}

// What a run says about the keys of its leases, as in scripts/constants.lua.
const (
	keysPlain  = "1"
	keysMerged = "m"
)

// run writes one run of the script, as call.lua describes it.
func (e *encoder) run(how scriptRun, c *protocol.Call, ops []protocol.Op) {
	start := len(e.out)
	e.words = 0
	verb, name := operations.command(how.mode)
	e.word(verb)
	e.word(name)
	e.number(int64(1 + len(ops)))
	e.word(e.keys.guard)
	for i := range ops {
		e.key(e.keys.declared, ops[i].Name)
	}
	letters := e.scratch
	for i := range ops {
		letters = append(letters, letter(&ops[i]))
	}
	if how.withTrailer {
		letters = append(letters, opTrailer)
	}
	e.scratchWord(letters)
	e.word(c.Guard)
	e.number(c.MaxTTL)
	switch {
	case c.Keys.Plain:
		e.word(keysPlain)
	case how.merged:
		e.word(keysMerged)
	default:
		e.word("")
	}
	for i := range ops {
		e.arguments(&ops[i])
	}
	e.out = slices.Insert(e.out, start, resp.AppendArray(e.scratch, e.words)...)
}

// The letters that name operations for the script. scripts/constants.lua has the same, with the
// arguments of each.
const (
	opExtend          = 'x'
	opRelease         = 'd'
	opReleaseAndLeave = 'D'
	opBreak           = 'b'
	opBreakNow        = 'B'
	opInspect         = 'i'
	opRecall          = 'q'
	opProbe           = 'o'
	opProbeShared     = 'O'
	opEnter           = 'e'
	opRaise           = 'r'
	opAcquire         = 'a'
	opAcquireShared   = 'A'
	opJoin            = 'j'
	opJoinShared      = 'J'
	opReclaim         = 'l'
	opReclaimShared   = 'L'
	opReplace         = 'p'
	opKeep            = 'k'
	opCopy            = 'c'
	opFree            = 'f'
	opTrailer         = 't'
)

// kindLetters has the letter of each kind's plain form.
var kindLetters = [...]byte{
	protocol.Acquire: opAcquire,
	protocol.Extend:  opExtend,
	protocol.Join:    opJoin,
	protocol.Raise:   opRaise,
	protocol.Replace: opReplace,
	protocol.Release: opRelease,
	protocol.Break:   opBreak,
	protocol.Inspect: opInspect,
	protocol.Enter:   opEnter,
	protocol.Keep:    opKeep,
	protocol.Copy:    opCopy,
	protocol.Free:    opFree,
	protocol.Recall:  opRecall,
	protocol.Probe:   opProbe,
	protocol.Reclaim: opReclaim,
}

// letter names op for the script.
func letter(op *protocol.Op) byte {
	shared := op.Mode == protocol.Shared
	// The fast path of opRelease knows neither readers nor places.
	needsFullRelease := shared || op.Place != ""
	switch {
	case op.Kind == protocol.Acquire && shared:
		return opAcquireShared
	case op.Kind == protocol.Join && shared:
		return opJoinShared
	case op.Kind == protocol.Reclaim && shared:
		return opReclaimShared
	case op.Kind == protocol.Probe && shared:
		return opProbeShared
	case op.Kind == protocol.Release && needsFullRelease:
		return opReleaseAndLeave
	case op.Kind == protocol.Break && op.Now:
		return opBreakNow
	}
	return kindLetters[op.Kind]
}

// arguments writes the arguments of op, as scripts/constants.lua lists them.
func (e *encoder) arguments(op *protocol.Op) {
	if op.Kind == protocol.Extend {
		e.number(op.TTL)
		e.word(op.ID)
		return
	}
	e.shard(op)
	if op.Kind == protocol.Enter {
		e.word(op.Place)
		e.number(int64(op.Ticket))
		return
	}
	e.word(op.ID)
	if op.Kind.Counts() {
		e.number(int64(op.Token))
	}
	if op.Kind == protocol.Reclaim {
		e.number(int64(op.Below))
	}
	if op.Kind.Stores() {
		e.number(op.Expires)
	}
	switch letter(op) {
	case opAcquire, opJoin, opJoinShared, opReclaim, opReclaimShared:
		e.lease(op.ID, op)
	case opReplace:
		e.lease(op.NewID, op)
	case opKeep, opCopy, opFree:
		e.number(int64(op.Token))
		e.number(op.TTL)
		e.word(protocol.Record{Token: op.Token, Owner: op.Owner}.Value())
	case opAcquireShared, opReleaseAndLeave:
		e.word(op.Place)
	}
}
