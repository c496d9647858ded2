package codec

import (
	"iter"
	"slices"

	"example.com/redlock/internal/redis/protocol"
)

// Format says how a call is written for a particular server. Its replies must be read with the same Format.
type Format struct {
	// Keys is the call's keyspace as it is stored on this server, including any hash tag.
	Keys protocol.Keyspace
	Mode EvalMode
	// Merged lets several operations share commands, which requires MGET and ZMSCORE.
	Merged bool
	// Scripted makes one run of the script do everything, including exclusive acquires and reading the clock.
	Scripted bool
	// PlainWrite adds a write outside the script to each call that [NeedsWrites].
	PlainWrite bool
	// SplitInfo asks for each section of INFO with a separate command.
	SplitInfo bool
}

func (f *Format) isFrame(op *protocol.Op) bool { return !f.Scripted && isFrame(op) }

// NeedsWrites reports whether c may grant or extend a lease, and so must fail if the server refuses writes.
func NeedsWrites(c *protocol.Call) bool {
	return slices.ContainsFunc(c.Ops, func(op protocol.Op) bool { return op.Kind.Stores() || op.Kind == protocol.Extend })
}

// groups yields the bounds of each frame or set of merged frames, and of each run of the script between them.
func (f *Format) groups(ops []protocol.Op) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		for from := 0; from < len(ops); {
			to := from + 1
			if f.Merged && f.isFrame(&ops[from]) {
				to = from + mergeable(ops[from:])
			}
			for to < len(ops) && !f.isFrame(&ops[from]) && !f.isFrame(&ops[to]) {
				to++
			}
			if !yield(from, to) {
				return
			}
			from = to
		}
	}
}
