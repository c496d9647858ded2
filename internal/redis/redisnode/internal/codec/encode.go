package codec

import (
	"slices"
	"strconv"
	"strings"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// Encoder writes the calls of one connection, without allocating. The zero value is ready to use.
type Encoder struct {
	// Out is the buffer that calls are appended to. The caller may append to it or replace it between calls.
	Out []byte
	// Proxied is true if the connection leads to a proxy, which routes each command by its first key.
	Proxied bool

	words   int    // how many arguments were written since it was last reset
	scratch []byte // an argument whose length is not yet known
	keys    layout
	loaded  bool // the script has been sent on this connection
}

// Call appends the commands of c to e.Out. The first script on a connection is always loaded, because
// the server may be new, and a proxy gets only scripts. Call records both in f.
func (e *Encoder) Call(c *protocol.Call, f *Format) {
	e.keys.use(f.Keys)
	if e.Proxied {
		f.Scripted, f.PlainWrite = true, false
	}
	for from, to := range f.groups(c.Ops) {
		if f.isFrame(&c.Ops[from]) {
			e.frames(c, c.Ops[from:to])
			continue
		}
		if !e.loaded {
			e.loaded = true
			f.Mode = max(f.Mode, EvalAfterLoad)
		}
		if f.Mode == EvalAfterLoad && e.Proxied {
			f.Mode = EvalBySource
		} else if f.Mode == EvalAfterLoad {
			e.Out = resp.AppendCommand(e.Out, operations().load())
		}
		e.run(scriptRun{mode: f.Mode, merged: f.Merged, withTrailer: f.Scripted && c.Trailed()}, c, c.Ops[from:to])
	}
	if c.Trailed() {
		e.trailer(c, f)
	}
}

// layout has the keys of a keyspace ready to be written.
type layout struct {
	of                 protocol.Keyspace
	guard, counters    string
	lease, queue, kept affixes
	trace, traces      affixes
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
	*l = layout{
		of: k, guard: k.Guard(), counters: k.Counters(), lease: around(k.Lease), queue: around(k.Queue), kept: around(k.Kept),
		trace: around(k.Trace), traces: around(k.Traces), declared: around(spaced.Lease),
	}
}

// command begins a command with the given number of arguments.
func (e *Encoder) command(name string, arguments int) {
	e.Out = resp.AppendArray(e.Out, 1+arguments)
	e.word(name)
}

func (e *Encoder) word(text string) {
	e.words++
	e.Out = resp.AppendBulk(e.Out, text)
}

// scratchWord writes an argument that was put together in e.scratch.
func (e *Encoder) scratchWord(text []byte) {
	e.words++
	e.Out = resp.AppendBulk(e.Out, text)
	e.scratch = text[:0]
}

func (e *Encoder) number(n int64) { e.scratchWord(strconv.AppendInt(e.scratch, n, 10)) }

func (e *Encoder) shard(op *protocol.Op) { e.number(int64(protocol.Shard(op.Name))) }

func (e *Encoder) key(a affixes, name string) {
	e.scratchWord(append(append(append(e.scratch, a.prefix...), name...), a.suffix...))
}

// lease writes the value of an exclusive lease.
func (e *Encoder) lease(id string, op *protocol.Op) {
	e.scratchWord(appendRecord(append(append(e.scratch, id...), ':'), op))
}

// appendRecord appends the token and the owner of op, as protocol.Record.Value returns them.
func appendRecord(b []byte, op *protocol.Op) []byte {
	b = strconv.AppendUint(b, op.Token, 10)
	if op.Owner != "" {
		b = append(append(b, ' '), op.Owner...)
	}
	return b
}

// scriptRun holds the options for one run of the script.
type scriptRun struct {
	mode EvalMode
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
func (e *Encoder) run(how scriptRun, c *protocol.Call, ops []protocol.Op) {
	start := len(e.Out)
	e.words = 0
	verb, name := operations().command(how.mode)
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
	e.scratchWord(c.Clocks.Append(e.scratch))
	for i := range ops {
		e.arguments(&ops[i])
	}
	e.Out = slices.Insert(e.Out, start, resp.AppendArray(e.scratch, e.words)...)
}
