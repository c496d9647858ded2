package codec

import "example.com/redlock/internal/redis/protocol"

// The letters that name operations for the script. scripts/constants.lua has the same, with the
// arguments of each.
const (
	opExtend          = 'x'
	opRelease         = 'd'
	opReleaseAndLeave = 'D'
	opBreak           = 'b'
	opBreakNow        = 'B'
	opInspect         = 'i'
	opInspectReaders  = 'I'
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
	opTidy            = 'y'
	opTrailer         = 't'
)

// recordDated is the argument for Op.Dated, as in scripts/constants.lua.
const recordDated = "d"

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
	protocol.Tidy:    opTidy,
}

// letter names op for the script.
func letter(op *protocol.Op) byte {
	shared := op.Mode == protocol.Shared
	switch {
	case op.Kind == protocol.Acquire && shared:
		return opAcquireShared
	case op.Kind == protocol.Join && shared:
		return opJoinShared
	case op.Kind == protocol.Reclaim && shared:
		return opReclaimShared
	case op.Kind == protocol.Probe && shared:
		return opProbeShared
	case op.Kind == protocol.Release && !op.IsPlainRelease():
		return opReleaseAndLeave
	case op.Kind == protocol.Break && op.Now:
		return opBreakNow
	case op.Kind == protocol.Inspect && op.NameReaders:
		return opInspectReaders
	}
	return kindLetters[op.Kind]
}

// arguments writes the arguments of op, as scripts/constants.lua lists them.
func (e *Encoder) arguments(op *protocol.Op) {
	if op.Kind == protocol.Extend {
		e.number(op.TTL)
		e.word(op.ID)
		return
	}
	if op.Kind == protocol.Tidy {
		e.number(op.TTL)
		e.number(int64(op.Limit))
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
	if op.Kind.Stores() || op.Kind == protocol.Raise {
		e.number(op.TTL)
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
		e.scratchWord(appendRecord(e.scratch, op))
		if op.Dated {
			e.word(recordDated)
		} else {
			e.word("")
		}
	case opAcquireShared:
		e.word(op.Place)
		e.word(op.Owner)
	case opReleaseAndLeave:
		e.word(op.Place)
	}
}
