package codec

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

var (
	aRelease        = protocol.Op{Kind: protocol.Release, Name: "x", ID: idA, Won: true}
	aFrame          = protocol.Op{Kind: protocol.Acquire, Name: "x", ID: idB, Token: 7, Owner: "me", TTL: 500, Expires: 1500}
	oneFrame        = &protocol.Call{Keys: keyspace, Ops: []protocol.Op{aFrame}}
	releaseAndFrame = &protocol.Call{Keys: keyspace, Guard: "g", MaxTTL: 9, Clocks: monotime.Clocks{Wall: 1020, Boot: "b", Uptime: 33}, Ops: []protocol.Op{aRelease, aFrame}}
)

const trailerReply = "*2\r\n:2\r\n:5\r\n+guard\r\n$34\r\n#\r\nrole:master\r\nmaster_replid:id\r\n\r\n"

// decodeCall reads replies that arrive one byte at a time.
func decodeCall(c *protocol.Call, replies string) (protocol.Reply, error) {
	d := NewDecoder(bufio.NewReaderSize(iotest.OneByteReader(strings.NewReader(replies)), 36))
	r := d.Call(c, &Format{Mode: EvalBySource})
	return r.Reply, cmp.Or(d.Err(), r.Refusal)
}

// existsOf returns the EXISTS of a frame, with commas between words.
func existsOf(name string) string {
	return "EXISTS," + strings.Repeat(keyspace.Traces(name)+",", 4) + strings.Repeat(keyspace.Kept(name)+",", 2) + keyspace.Queue(name)
}

func TestEncodeCall(t *testing.T) {
	e := Encoder{loaded: true}
	e.Call(releaseAndFrame, &Format{Keys: keyspace})
	r := bufio.NewReader(bytes.NewReader(e.Out))
	shard := strconv.Itoa(protocol.Shard("x"))
	for _, want := range []string{
		"EVALSHA," + operations().sha + ",2,redlock:node,redlock:{x},d,g,9,,1020 b 33," + shard + "," + idA,
		"SET,redlock:{x}," + idB + ":7 me,NX,PXAT,1500",
		"SET,redlock:{x}:trace," + idB + " 1500 500 1020 b 33 0 7 me,NX,PXAT,86401520",
		"ZSCORE,redlock:counters," + shard,
		"ZADD,redlock:counters,GT,7," + shard,
		existsOf("x"),
		"GETRANGE,redlock:{x},0,31",
		"TIME", "GET,redlock:node", "INFO,replication", "",
	} {
		command, _ := resp.Read(r)
		if words, _ := resp.Strings(command); strings.Join(words, ",") != want {
			t.Errorf("sent %q\nwant %s", words, want)
		}
	}
}

func TestShortRepliesOfTheScript(t *testing.T) {
	release, inspect := aRelease, protocol.Op{Kind: protocol.Inspect, Name: "x"}
	done := protocol.Answer{Code: protocol.Done}
	for _, test := range []struct {
		ops   []protocol.Op
		reply any
		want  []protocol.Answer // nil: the reply is malformed
	}{
		{[]protocol.Op{release, release}, int64(2), []protocol.Answer{done, done}},
		{[]protocol.Op{release}, "A", []protocol.Answer{{Code: protocol.Absent}}},
		{[]protocol.Op{release, release}, int64(1), nil},
		{[]protocol.Op{release, release}, "Y", nil},
		{[]protocol.Op{{Kind: protocol.Enter, Name: "x"}}, int64(1), nil},
		{[]protocol.Op{inspect}, int64(1), nil},
	} {
		c := &protocol.Call{Keys: keyspace, Ops: test.ops}
		wire := fmt.Sprintf(":%d\r\n", test.reply)
		if text, ok := test.reply.(string); ok {
			wire = string(resp.AppendBulk(nil, text))
		}
		own, ownErr := decodeCall(c, wire)
		if test.want == nil {
			if !errors.Is(ownErr, resp.ErrMalformed) {
				t.Errorf("%q: %v", wire, ownErr)
			}
		} else if ownErr != nil || !slices.Equal(own.Answers, test.want) {
			t.Errorf("%q: %+v, %v", wire, own, ownErr)
		}
	}
}

func TestAFrameIsGrantedOnlyIfItsKeyStillExists(t *testing.T) {
	for replies, want := range map[[2]string]protocol.Code{
		{"+OK", "+" + idB}:      protocol.Granted,
		{"+OK", "+" + idA}:      protocol.Stale,
		{"+OK", "+"}:            protocol.Stale,
		{"+OK", "-WRONGTYPE x"}: protocol.Stale,
		{"+OK", "-NOPERM x"}:    protocol.Failed,
		{"$-1", "+" + idB}:      protocol.Refused,
		{"$-1", "-WRONGTYPE x"}: protocol.Refused,
	} {
		got, err := decodeCall(oneFrame, replies[0]+"\r\n+OK\r\n$-1\r\n:1\r\n:0\r\n"+replies[1]+"\r\n"+trailerReply)
		if err != nil || got.Answers[0].Code != want {
			t.Errorf("%q is read as %+v, %v, want the code %v", replies, got, err, want)
		}
	}
}

func TestAFrameReportsEveryKindOfTrace(t *testing.T) {
	for replies, want := range map[[2]string]bool{{"+OK", ":0"}: false, {"+OK", ":3"}: false, {"$-1", ":0"}: true, {"+OK", ":4"}: true} {
		got, err := decodeCall(oneFrame, "+OK\r\n"+replies[0]+"\r\n$-1\r\n:1\r\n"+replies[1]+"\r\n+"+idB+"\r\n"+trailerReply)
		if err != nil || got.Answers[0].Code != protocol.Granted || got.Answers[0].Traced != want {
			t.Errorf("%q is read as %+v, %v, want a grant with Traced %v", replies, got, err, want)
		}
	}
}

func FuzzDecodeCall(f *testing.F) {
	f.Add("*1\r\n$1\r\nY\r\n+OK\r\n+OK\r\n$6\r\n1.5e+3\r\n:0\r\n:3\r\n$32\r\n" + idB + "\r\n" + trailerReply)
	f.Add(strings.Repeat("-OOM x\r\n", 10))
	f.Add("*1\r\n$9223372036854775807\r\n")
	f.Fuzz(func(t *testing.T, replies string) {
		if r, err := decodeCall(releaseAndFrame, replies); err == nil {
			wantWellFormed(t, r.Answers[0])
			wantWellFormed(t, r.Answers[1])
			if r.Answers[1].Code == protocol.Granted && !strings.Contains(replies, "OK\r\n") {
				t.Error("granted without OK")
			}
		}
	})
}
