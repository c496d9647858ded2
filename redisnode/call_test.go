package redisnode

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/redisnode/internal/resp"
)

var (
	aFrame          = protocol.Op{Kind: protocol.Acquire, Name: "x", ID: idB, Token: 7, Owner: "me", Expires: 1500}
	oneFrame        = &protocol.Call{Keys: keyspace, Ops: []protocol.Op{aFrame}}
	releaseAndFrame = &protocol.Call{Keys: keyspace, Guard: "g", MaxTTL: 9, Ops: []protocol.Op{oneRelease.Ops[0], aFrame}}
)

const (
	masterInfo   = "#\r\nrole:master\r\nmaster_replid:life\r\n"
	releaseReply = "*1\r\n$1\r\nY\r\n"
	frameReply   = "+OK\r\n$6\r\n1.5e+3\r\n:0\r\n:3\r\n$32\r\n" + idB + "\r\n"
	trailerReply = "*2\r\n$1\r\n2\r\n$1\r\n5\r\n$5\r\nguard\r\n$36\r\n" + masterInfo + "\r\n"
)

func TestEncodeCall(t *testing.T) {
	e := encoder{loaded: true}
	(&exchange{call: releaseAndFrame, keys: releaseAndFrame.Keys}).encode(&e)
	r := bufio.NewReader(bytes.NewReader(e.out))
	shard := strconv.Itoa(protocol.Shard("x"))
	for _, want := range []string{
		"EVALSHA," + operations.sha + ",2,redlock:node,redlock:{x},d,g,9,," + shard + "," + idA,
		"SET,redlock:{x}," + idB + ":7 me,NX,PXAT,1500",
		"ZSCORE,redlock:counters," + shard,
		"ZADD,redlock:counters,GT,7," + shard,
		"EXISTS,redlock:{x}:kept,redlock:{x}:kept,redlock:{x}:queue",
		"GETRANGE,redlock:{x},0,31",
		"TIME", "GET,redlock:node", "INFO,replication", "",
	} {
		command, _ := resp.Read(r)
		if words, _ := resp.Strings(command); strings.Join(words, ",") != want {
			t.Errorf("sent %q\nwant %s", words, want)
		}
	}
}

// replied returns what a caller hears if the server replies so.
func replied(c *protocol.Call, replies string) (reply *protocol.Reply, err error) {
	x := &exchange{node: new(Node), call: c, mode: evalBySource, done: func(r *protocol.Reply, e error) { reply, err = r, e }}
	d := newDecoder(bufio.NewReaderSize(iotest.OneByteReader(strings.NewReader(replies)), 36))
	if broken := readReplies(d, x); broken != nil {
		x.fail(broken)
	} else {
		x.answered(newPipe(new(connection)))
	}
	return reply, err
}

func TestDecodeCall(t *testing.T) {
	const whole = releaseReply + frameReply + trailerReply
	want := &protocol.Reply{
		Answers: []protocol.Answer{{Code: protocol.Done}, {Code: protocol.Granted, Counter: 1500, Queued: true, Kept: true}},
		Trailer: protocol.Trailer{Time: 2_000_005, Guard: "guard", Life: "life"},
	}
	if got, err := replied(releaseAndFrame, whole); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	for cut := range len(whole) { // no answer counts without its trailer
		_, err := replied(releaseAndFrame, whole[:cut])
		wantCallError(t, err, true, false)
	}
	if got, err := replied(releaseAndFrame, strings.Replace(whole, "\nrole:master", "\n\nrole:slave", 1)); err != nil || got.Life != "" {
		t.Errorf("a replica: %+v, %v", got, err)
	}
	for _, score := range []string{"+-1", "+1.5", "+inf", "+nan", "+9007199254740991", "-WRONGTYPE x"} {
		if got, err := replied(oneFrame, "+OK\r\n"+score+"\r\n:0\r\n:0\r\n+\r\n"+trailerReply); err != nil || got.Answers[0].Code != protocol.Failed {
			t.Errorf("counter %s: %+v, %v", score, got, err)
		}
	}
}

func TestShortRepliesOfTheScript(t *testing.T) {
	release, inspect := oneRelease.Ops[0], protocol.Op{Kind: protocol.Inspect, Name: "x"}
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
		own, ownErr := replied(c, wire)
		relayed, relayErr := decodeRelayed(c, test.reply)
		if test.want == nil {
			if !errors.Is(ownErr, resp.ErrMalformed) || !errors.Is(relayErr, resp.ErrMalformed) {
				t.Errorf("%q: %v, and relayed %v", wire, ownErr, relayErr)
			}
		} else if ownErr != nil || relayErr != nil || !slices.Equal(own.Answers, test.want) || !slices.Equal(relayed.Answers, test.want) {
			t.Errorf("%q: %+v, %v, and relayed %+v, %v", wire, own, ownErr, relayed, relayErr)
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
		got, err := replied(oneFrame, replies[0]+"\r\n$-1\r\n:1\r\n:0\r\n"+replies[1]+"\r\n"+trailerReply)
		if err != nil || got.Answers[0].Code != want {
			t.Errorf("%q: %+v, %v", replies, got, err)
		}
	}
}

func TestRefusalsOfTheWholeServer(t *testing.T) {
	const readOnly = "-READONLY x\r\n$-1\r\n-READONLY x\r\n:0\r\n+\r\n" + trailerReply
	for _, test := range []struct {
		call         *protocol.Call
		replies      string
		sent, denied bool
	}{
		{releaseAndFrame, strings.Repeat("-LOADING x\r\n", 9), false, false},
		{releaseAndFrame, strings.Repeat("-NOAUTH x\r\n", 9), false, true},
		{releaseAndFrame, "-LOADING x\r\n" + frameReply + trailerReply, true, false},
		{releaseAndFrame, "-NOPERM x\r\n" + frameReply + trailerReply, true, true},
		{releaseAndFrame, releaseReply + readOnly, true, false},
		{oneFrame, readOnly, false, false},
		{oneFrame, "+OK\r\n" + strings.Repeat("-BUSY x\r\n", 7), true, false},
		{oneFrame, frameReply + strings.Repeat("-BUSY x\r\n", 3), true, false},
	} {
		_, err := replied(test.call, test.replies)
		wantCallError(t, err, test.sent, test.denied)
	}
}

// The first trailer was read before the repeated script ran. The node may have been promoted since.
func TestARepeatedScriptHasItsOwnTrailer(t *testing.T) {
	var got *protocol.Reply
	x := &exchange{
		call:    &protocol.Call{Keys: keyspace, Ops: []protocol.Op{{Kind: protocol.Extend, Name: "x", ID: idA}}},
		reply:   protocol.Reply{Answers: make([]protocol.Answer, 1), Trailer: protocol.Trailer{Time: 1, Life: "before"}},
		skipped: []int{0},
		done:    func(r *protocol.Reply, _ error) { got = r },
	}
	want := &protocol.Reply{Answers: []protocol.Answer{{Code: protocol.Done}}, Trailer: protocol.Trailer{Time: 2, Life: "after"}}
	x.retryRequest(nil).(*exchange).done(want, nil)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func FuzzDecodeCall(f *testing.F) {
	f.Add(releaseReply + frameReply + trailerReply)
	f.Add(strings.Repeat("-OOM x\r\n", 9))
	f.Add("*1\r\n$9223372036854775807\r\n")
	f.Fuzz(func(t *testing.T, replies string) {
		if r, err := replied(releaseAndFrame, replies); err == nil {
			wantWellFormed(t, r.Answers[0])
			wantWellFormed(t, r.Answers[1])
			if r.Answers[1].Code == protocol.Granted && !strings.Contains(replies, "OK\r\n") {
				t.Error("granted without OK")
			}
		}
	})
}

func TestACallAllocatesNothing(t *testing.T) {
	var replies strings.Reader
	e, d, x := &encoder{loaded: true}, newDecoder(bufio.NewReader(&replies)), &exchange{node: new(Node), call: releaseAndFrame}
	if n := testing.AllocsPerRun(100, func() {
		e.out = e.out[:0]
		x.encode(e)
		replies.Reset(releaseReply + frameReply + trailerReply)
		if err := readReplies(d, x); err != nil {
			t.Fatal(err)
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// Whatever ends a call, its done may send the next one.
func TestDoneMaySend(t *testing.T) {
	closed := serve(t, func(net.Conn) {})
	closed.Close()
	for name, conn := range map[string]Conn{
		"a reply":       serve(t, func(conn net.Conn) { answer(conn, func([]any) string { return "-BUSY x\r\n" }) }),
		"a broken line": serve(t, func(conn net.Conn) { answer(conn, func([]any) string { return "+OK\r\n" }) }),
		"a failed dial": serve(t, func(net.Conn) {}),
		"a closed node": closed,
		"a user's Conn": server(nil),
	} {
		n, ended := New(conn, "n"), make(chan struct{})
		n.Send(oneRelease, func(*protocol.Reply, error) {
			n.Send(oneRelease, func(*protocol.Reply, error) { close(ended) })
		})
		select {
		case <-ended:
		case <-time.After(time.Minute):
			t.Fatal(name)
		}
	}
}

func TestSendDoesNotWaitForAServerThatDoesNotRead(t *testing.T) {
	c := serve(t, func(conn net.Conn) {
		r := bufio.NewReader(conn)
		for range 2 {
			_, _ = resp.Read(r)
			io.WriteString(conn, "+OK\r\n")
		}
		<-t.Context().Done()
	})
	if _, err := c.Do(t.Context(), "PING"); err != nil {
		t.Fatal(err)
	}
	large := &protocol.Call{Keys: keyspace, Ops: []protocol.Op{{Kind: protocol.Acquire, Owner: strings.Repeat("x", 8<<10)}}}
	const calls = 1024 // more than the kernel takes
	n, ended := New(c, "n"), make(chan error, calls)
	for range calls {
		n.Send(large, func(_ *protocol.Reply, err error) { ended <- err })
	}
	n.Close()
	for range calls { // a Send that waited would have returned only when the silence ended the connection
		if err := <-ended; !errors.Is(err, errClosed) {
			t.Fatal(err)
		}
	}
}
