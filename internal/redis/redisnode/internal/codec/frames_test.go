package codec

import (
	"bufio"
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

var (
	otherFrame = protocol.Op{Kind: protocol.Acquire, Name: "y", ID: idA, Token: 8, Expires: 1600}
	twoFrames  = &protocol.Call{Keys: keyspace, Ops: []protocol.Op{aFrame, otherFrame}}
)

// mergedCommands returns the commands of a call whose frames are merged, with commas between words.
func mergedCommands(c *protocol.Call) (commands []string) {
	e := Encoder{loaded: true}
	e.Call(c, &Format{Keys: c.Keys, Merged: true})
	r := bufio.NewReader(bytes.NewReader(e.Out))
	for {
		command, err := resp.Read(r)
		if err != nil {
			return commands
		}
		words, _ := resp.Strings(command)
		commands = append(commands, strings.Join(words, ","))
	}
}

func TestMergedFramesKeepTheOrderOfEach(t *testing.T) {
	x, y := protocol.Shard("x"), protocol.Shard("y")
	want := []string{
		"SET,redlock:{x}," + idB + ":7 me,NX,PXAT,1500",
		"SET,redlock:{x}:trace," + idB + " 1500 500 0 - 0 0 7 me,NX,PXAT,86401500",
		"SET,redlock:{y}," + idA + ":8,NX,PXAT,1600",
		"SET,redlock:{y}:trace," + idA + " 1600 0 0 - 0 0 8,NX,PXAT,86401600",
		fmt.Sprintf("ZMSCORE,redlock:counters,%d,%d", x, y),
		fmt.Sprintf("ZADD,redlock:counters,GT,7,%d,8,%d", x, y),
		existsOf("x"),
		existsOf("y"),
		"MGET,redlock:{x},redlock:{y}",
		"TIME", "GET,redlock:node", "INFO,replication",
	}
	if got := mergedCommands(twoFrames); !slices.Equal(got, want) {
		t.Errorf("sent %q\nwant %q", got, want)
	}
}

func TestWhichFramesAreMerged(t *testing.T) {
	sameShard := otherFrame
	for i := 0; protocol.Shard(sameShard.Name) != protocol.Shard("x"); i++ {
		sameShard.Name = fmt.Sprint(i)
	}
	reader := otherFrame
	reader.Mode = protocol.Shared
	for _, test := range []struct {
		ops  []protocol.Op
		want int
	}{
		{[]protocol.Op{aFrame, otherFrame}, 2},
		{[]protocol.Op{aFrame, otherFrame, aFrame}, 2},
		{[]protocol.Op{aFrame, sameShard, otherFrame}, 1},
		{[]protocol.Op{aFrame, reader}, 1},
		{[]protocol.Op{aFrame, aRelease, otherFrame}, 1},
	} {
		if got := mergeable(test.ops); got != test.want {
			t.Errorf("%d of %+v, want %d", got, test.ops, test.want)
		}
	}
}

func TestDecodeMergedFrames(t *testing.T) {
	const (
		both    = "+OK\r\n+OK\r\n" // the SETs of a lease and its trace
		stored  = both + both
		scores  = "*2\r\n+5\r\n$-1\r\n"
		counted = ":1\r\n:1\r\n:2\r\n" // ZADD, and the two EXISTS
		holders = "*2\r\n+" + idB + ":7 me\r\n+" + idA + ":8\r\n"
	)
	var (
		first   = protocol.Answer{Code: protocol.Granted, Counter: 5, Queued: true}
		second  = protocol.Answer{Code: protocol.Granted, Kept: true}
		refused = protocol.Answer{Code: protocol.Refused, Kept: true}
		stale   = protocol.Answer{Code: protocol.Stale, Kept: true}
		noVote  = protocol.Answer{Code: protocol.NoGuard}
		full    = failedAnswer("OOM x")
	)
	for name, test := range map[string]struct {
		replies string
		want    []protocol.Answer
	}{
		"both granted":     {stored + scores + counted + holders, []protocol.Answer{first, second}},
		"one refused":      {both + "$-1\r\n+OK\r\n" + scores + counted + holders, []protocol.Answer{first, refused}},
		"one key is gone":  {stored + scores + counted + "*2\r\n+" + idB + "\r\n$-1\r\n", []protocol.Answer{first, stale}},
		"one is a rival's": {stored + scores + counted + "*2\r\n+" + idB + "\r\n+" + idB + "\r\n", []protocol.Answer{first, stale}},
		"one SET fails":    {"-OOM x\r\n+OK\r\n" + both + scores + counted + holders, []protocol.Answer{full, second}},
		"one trace fails":  {"+OK\r\n-OOM x\r\n" + both + scores + counted + holders, []protocol.Answer{full, second}},
		"ZADD fails":       {stored + scores + "-OOM x\r\n:1\r\n:2\r\n" + holders, []protocol.Answer{full, full}},
		"one bad counter":  {stored + "*2\r\n+5\r\n+1.5\r\n" + counted + holders, []protocol.Answer{first, failedAnswer("bad counter")}},
		"ZMSCORE fails":    {stored + "-WRONGTYPE x\r\n" + counted + holders, slices.Repeat([]protocol.Answer{failedAnswer("WRONGTYPE x")}, 2)},
		"ZMSCORE denied":   {stored + "-NOPERM x\r\n" + counted + holders, []protocol.Answer{noVote, noVote}},
		"MGET unknown":     {stored + scores + counted + "-ERR unknown command\r\n", []protocol.Answer{noVote, noVote}},
	} {
		d := NewDecoder(bufio.NewReader(strings.NewReader(test.replies + trailerReply)))
		got := d.Call(twoFrames, &Format{Merged: true})
		if err := d.Err(); err != nil || !reflect.DeepEqual(got.Reply.Answers, test.want) {
			t.Errorf("%s: got the answers %+v, %v, want %+v", name, got.Reply.Answers, err, test.want)
		}
		if got.StopMerging != (test.want[0] == noVote) {
			t.Errorf("%s: StopMerging is %v", name, got.StopMerging)
		}
	}
}
