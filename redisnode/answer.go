package redisnode

import (
	"bytes"
	"math"
	"strconv"
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// The flags of an answer. The first two are also what the EXISTS of a frame counts.
const (
	flagLine = 1 << iota
	flagKept
	flagLapsed
	flagAdded
)

func setFlags(a *protocol.Answer, flags int64) {
	a.Line, a.Kept, a.Lapsed, a.Added = flags&flagLine != 0, flags&flagKept != 0, flags&flagLapsed != 0, flags&flagAdded != 0
}

func failedAnswer(why string) protocol.Answer {
	return protocol.Answer{Code: protocol.Failed, Err: why, Denied: isDenied(why)}
}

// possibleCodes are the answers that each kind can get, besides Failed.
var possibleCodes = [...]string{
	protocol.Acquire: "GRS", protocol.Extend: "YXNAHBFW", protocol.Join: "YXNSHBFW", protocol.Raise: "YNAHBFW",
	protocol.Replace: "GXNSAHBFW", protocol.Release: "YAHBFW", protocol.Break: "YAHBFW", protocol.Inspect: "AHBFW",
	protocol.Enter: "TQNHBFW", protocol.Keep: "YRNAHBFW", protocol.Copy: "YR", protocol.Free: "Y", protocol.Recall: "AH",
	protocol.Probe: "TQHBFW",
}

// decodeAnswer reads one answer of the script, as call.lua describes it.
func decodeAnswer(a *protocol.Answer, kind protocol.Kind, text []byte) error {
	f := answerFields{rest: text}
	code := f.word()
	if string(code) == "E" {
		*a = failedAnswer(string(f.rest))
		return nil
	}
	if len(code) != 1 || strings.IndexByte(possibleCodes[kind], code[0]) < 0 {
		return malformed(string(text))
	}
	a.Code = protocol.Code(code[0])
	if len(text) > 1 || a.Code == protocol.Granted {
		setFlags(a, f.number(0, flagLine|flagKept|flagLapsed|flagAdded))
		a.Counter = uint64(f.number(0, protocol.MaxExact-2))
		a.Ahead = int(f.number(0, math.MaxInt32))
	}
	if a.Code.Taken() && a.Code != protocol.WrongType {
		a.Remaining = f.number(-1, math.MaxInt64)
		a.Token = uint64(f.number(0, protocol.MaxExact-1))
		a.Readers = int(f.number(0, math.MaxInt32))
		a.Holder = string(f.word())
		a.Owner, f.rest = string(f.rest), nil
	}
	if f.bad || len(f.rest) > 0 {
		return malformed(string(text))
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

// decodeWake reads what line.lua publishes to a client.
func decodeWake(client, text string) (protocol.Wake, bool) {
	counter, text, _ := strings.Cut(text, " ")
	length, text, _ := strings.Cut(text, " ")
	number, counted := protocol.ParseNumber(counter)
	cut, measured := protocol.ParseNumber(length)
	if !counted || !measured || cut > uint64(len(text)) {
		return protocol.Wake{}, false
	}
	return protocol.Wake{Client: client, Place: text[:cut], Name: text[cut:], Counter: number}, true
}
