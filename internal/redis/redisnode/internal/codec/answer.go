package codec

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// The flags of an answer, as in scripts/constants.lua. The EXISTS of a frame also sums up the first three.
const (
	flagQueued = 1 << iota
	flagKept
	flagTraced
	flagLapsed
	flagAdded
)

func setFlags(a *protocol.Answer, flags int64) {
	a.Queued = flags&flagQueued != 0
	a.Kept = flags&flagKept != 0
	a.Traced = flags&flagTraced != 0
	a.Lapsed = flags&flagLapsed != 0
	a.Added = flags&flagAdded != 0
}

func failedAnswer(why string) protocol.Answer {
	return protocol.Answer{Code: protocol.Failed, Err: rediserr.Shorten(why), Denied: rediserr.IsDenied(why)}
}

// possibleCodes are the answers that each kind can get, besides Failed.
var possibleCodes = [...][]protocol.Code{
	protocol.Acquire: {protocol.Granted, protocol.Refused, protocol.Stale},
	protocol.Extend:  orTaken(protocol.Done, protocol.Barred, protocol.NoGuard, protocol.Absent),
	protocol.Join:    orTaken(protocol.Done, protocol.Barred, protocol.NoGuard, protocol.Stale),
	protocol.Raise:   orTaken(protocol.Done, protocol.NoGuard, protocol.Absent),
	protocol.Replace: orTaken(protocol.Granted, protocol.Barred, protocol.NoGuard, protocol.Stale, protocol.Absent),
	protocol.Release: orTaken(protocol.Done, protocol.Absent),
	protocol.Break:   orTaken(protocol.Done, protocol.Absent),
	protocol.Inspect: orTaken(protocol.Absent),
	protocol.Enter:   orTaken(protocol.Turn, protocol.Waiting, protocol.NoGuard),
	protocol.Keep:    orTaken(protocol.Done, protocol.Refused, protocol.NoGuard, protocol.Absent),
	protocol.Copy:    {protocol.Done, protocol.Refused},
	protocol.Free:    {protocol.Done},
	protocol.Recall:  {protocol.Absent, protocol.Held, protocol.Disputed},
	protocol.Probe:   orTaken(protocol.Turn, protocol.Waiting),
	protocol.Reclaim: orTaken(protocol.Done, protocol.Barred, protocol.NoGuard, protocol.Stale, protocol.Absent),
	protocol.Tidy:    {protocol.Done, protocol.Waiting},
}

// orTaken adds the codes that say who else has the key.
func orTaken(codes ...protocol.Code) []protocol.Code {
	return append(codes, protocol.Held, protocol.Broken, protocol.Disputed, protocol.Foreign, protocol.WrongType)
}

// decodeAnswer reads one answer of the script, as call.lua describes it.
func decodeAnswer(a *protocol.Answer, kind protocol.Kind, text []byte) error {
	f := answerFields{rest: text}
	code := f.word()
	if len(code) != 1 {
		return resp.Malformed(string(text))
	}
	if protocol.Code(code[0]) == protocol.Failed {
		*a = failedAnswer(string(f.rest))
		return nil
	}
	if !slices.Contains(possibleCodes[kind], protocol.Code(code[0])) {
		return resp.Malformed(string(text))
	}
	a.Code = protocol.Code(code[0])
	if len(text) > 1 || a.Code == protocol.Granted {
		setFlags(a, f.number(0, flagQueued|flagKept|flagTraced|flagLapsed|flagAdded))
		a.Counter = uint64(f.number(0, protocol.MaxExact-2))
		a.Ahead = int(f.number(0, math.MaxInt32))
	}
	if a.Code.Taken() && a.Code != protocol.WrongType {
		a.Remaining = f.number(-1, math.MaxInt64)
		a.Token = uint64(f.number(0, protocol.MaxExact-1))
		a.Readers = int(f.number(0, math.MaxInt32))
		a.Holder = string(f.word())
		a.Owner = string(f.rest)
		f.rest = nil
	}
	if f.bad || len(f.rest) > 0 {
		return resp.Malformed(string(text))
	}
	return nil
}

// decodeAllDone reads the short reply of the script's fast path: how many operations it has done.
func decodeAllDone(answers []protocol.Answer, ops []protocol.Op, done int64) error {
	if done != int64(len(ops)) {
		return resp.Malformed(fmt.Sprintf("%d of %d operations done", done, len(ops)))
	}
	for i := range ops {
		if kind := ops[i].Kind; kind != protocol.Extend && kind != protocol.Release {
			return resp.Malformed(fmt.Sprintf("a number for %v", kind))
		}
		answers[i].Code = protocol.Done
	}
	return nil
}

// answerFields are words with a space between them.
type answerFields struct {
	rest []byte
	bad  bool // one was missing or out of range
}

func (f *answerFields) word() (word []byte) {
	word, f.rest, _ = bytes.Cut(f.rest, []byte(" "))
	f.bad = f.bad || len(word) == 0
	return word
}

func (f *answerFields) number(least, most int64) int64 {
	n, err := strconv.ParseInt(string(f.word()), 10, 64)
	f.bad = f.bad || err != nil || n < least || n > most
	return n
}

// DecodeWake reads what queue.lua publishes to a client.
func DecodeWake(client, text string) (protocol.Wake, bool) {
	counter, text, _ := strings.Cut(text, " ")
	length, text, _ := strings.Cut(text, " ")
	number, counted := protocol.ParseNumber(counter)
	cut, measured := protocol.ParseNumber(length)
	if !counted || !measured || cut > uint64(len(text)) {
		return protocol.Wake{}, false
	}
	return protocol.Wake{Client: client, Place: text[:cut], Name: text[cut:], Counter: number}, true
}
