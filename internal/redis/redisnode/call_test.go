package redisnode

import (
	"bufio"
	"errors"
	"io"
	"net"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/codec"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
	"example.com/redlock/internal/testutil/testaid"
)

const (
	idA = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	idB = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
)

var (
	keyspace        = protocol.Keyspace{Namespace: "redlock"}
	aFrame          = protocol.Op{Kind: protocol.Acquire, Name: "x", ID: idB, Token: 7, Owner: "me", Expires: 1500}
	oneFrame        = &protocol.Call{Keys: keyspace, Ops: []protocol.Op{aFrame}}
	releaseAndFrame = &protocol.Call{Keys: keyspace, Guard: "g", MaxTTL: 9, Ops: []protocol.Op{oneRelease.Ops[0], aFrame}}
)

const (
	masterInfo   = "#\r\nrole:master\r\nmaster_replid:life\r\n"
	releaseReply = "*1\r\n$1\r\nY\r\n"
	frameReply   = "+OK\r\n+OK\r\n$6\r\n1.5e+3\r\n:0\r\n:3\r\n$32\r\n" + idB + "\r\n"
	trailerReply = "*2\r\n$1\r\n2\r\n$1\r\n5\r\n$5\r\nguard\r\n$36\r\n" + masterInfo + "\r\n"
)

// replied returns the caller's result if the server sends these replies.
func replied(c *protocol.Call, replies string) (reply *protocol.Reply, err error) {
	x := &exchange{node: new(Node), call: c, format: codec.Format{Mode: codec.EvalBySource}, done: func(r *protocol.Reply, e error) { reply, err = r, e }}
	d := codec.NewDecoder(bufio.NewReaderSize(iotest.OneByteReader(strings.NewReader(replies)), 36))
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
		Trailer: protocol.Trailer{Time: 2_000_005, Guard: "guard", Incarnation: "life"},
	}
	if got, err := replied(releaseAndFrame, whole); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the whole reply is read as %+v, %v, want %+v", got, err, want)
	}
	for cut := range len(whole) { // no answer counts without its trailer
		_, err := replied(releaseAndFrame, whole[:cut])
		wantCallError(t, err, true, false)
	}
	if got, err := replied(releaseAndFrame, strings.Replace(whole, "\nrole:master", "\n\nrole:slave", 1)); err != nil || got.Incarnation != "" {
		t.Errorf("a replica: %+v, %v", got, err)
	}
	for _, score := range []string{"+-1", "+1.5", "+inf", "+nan", "+9007199254740991", "-WRONGTYPE x"} {
		if got, err := replied(oneFrame, "+OK\r\n+OK\r\n"+score+"\r\n:0\r\n:0\r\n+\r\n"+trailerReply); err != nil || got.Answers[0].Code != protocol.Failed {
			t.Errorf("counter %s: %+v, %v", score, got, err)
		}
	}
}

func TestRefusalsOfTheWholeServer(t *testing.T) {
	const readOnly = "-READONLY x\r\n-READONLY x\r\n$-1\r\n-READONLY x\r\n:0\r\n+\r\n" + trailerReply
	for _, test := range []struct {
		call         *protocol.Call
		replies      string
		sent, denied bool
	}{
		{releaseAndFrame, strings.Repeat("-LOADING x\r\n", 10), false, false},
		{releaseAndFrame, strings.Repeat("-NOAUTH x\r\n", 10), false, true},
		{releaseAndFrame, "-LOADING x\r\n" + frameReply + trailerReply, true, false},
		{releaseAndFrame, "-NOPERM x\r\n" + frameReply + trailerReply, true, true},
		{releaseAndFrame, releaseReply + readOnly, true, false},
		{oneFrame, readOnly, false, false},
		{oneFrame, "+OK\r\n" + strings.Repeat("-BUSY x\r\n", 8), true, false},
		{oneFrame, frameReply + strings.Repeat("-BUSY x\r\n", 3), true, false},
	} {
		_, err := replied(test.call, test.replies)
		wantCallError(t, err, test.sent, test.denied)
	}
}

func TestANodeStopsMergingAfterARefusal(t *testing.T) {
	other := protocol.Op{Kind: protocol.Acquire, Name: "y", ID: idA}
	c := &protocol.Call{Keys: keyspace, Ops: []protocol.Op{aFrame, other}}
	const beforeMGET = "$-1\r\n$-1\r\n$-1\r\n$-1\r\n*2\r\n$-1\r\n$-1\r\n:2\r\n:0\r\n:0\r\n"
	for mget, want := range map[string]bool{"*2\r\n+a\r\n+b\r\n": true, "-NOPERM x\r\n": false} {
		x := &exchange{node: new(Node), call: c, format: codec.Format{Merged: true}}
		x.node.mayMerge.Store(true)
		err := readReplies(codec.NewDecoder(bufio.NewReader(strings.NewReader(beforeMGET+mget+trailerReply))), x)
		if got := x.node.merges(keyspace); err != nil || got != want {
			t.Errorf("after %q the node merges: %v, %v", mget, got, err)
		}
	}
}

// The first trailer was read before the repeated script ran. The node may have been promoted since.
func TestARepeatedScriptHasItsOwnTrailer(t *testing.T) {
	var got *protocol.Reply
	x := &exchange{
		call: &protocol.Call{Keys: keyspace, Ops: []protocol.Op{{Kind: protocol.Extend, Name: "x", ID: idA}}},
		Result: codec.Result{
			Reply:   protocol.Reply{Answers: make([]protocol.Answer, 1), Trailer: protocol.Trailer{Time: 1, Incarnation: "before"}},
			Skipped: []int{0},
		},
		done: func(r *protocol.Reply, _ error) { got = r },
	}
	want := &protocol.Reply{Answers: []protocol.Answer{{Code: protocol.Done}}, Trailer: protocol.Trailer{Time: 2, Incarnation: "after"}}
	x.retryRequest(nil).(*exchange).done(want, nil)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestACallAllocatesNothing(t *testing.T) {
	var replies strings.Reader
	e, d, x := new(codec.Encoder), codec.NewDecoder(bufio.NewReader(&replies)), &exchange{node: new(Node), call: releaseAndFrame}
	e.Call(oneRelease, new(codec.Format)) // loads the script
	if n := testing.AllocsPerRun(100, func() {
		e.Out = e.Out[:0]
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
	for name, conn := range map[string]*reconn{
		"a reply":       serve(t, func(conn net.Conn) { answer(conn, func([]any) string { return "-BUSY x\r\n" }) }),
		"a broken line": serve(t, func(conn net.Conn) { answer(conn, func([]any) string { return "+OK\r\n" }) }),
		"a failed dial": serve(t, func(net.Conn) {}),
		"a closed node": closed,
	} {
		n, ended := newNode(conn, "n"), make(chan struct{})
		n.Send(oneRelease, func(*protocol.Reply, error) {
			n.Send(oneRelease, func(*protocol.Reply, error) { close(ended) })
		})
		select {
		case <-ended:
		case <-time.After(time.Minute):
			t.Fatalf("%s: the call that done sent did not end within a minute", name)
		}
	}
}

func TestSendDoesNotWaitForAServerThatDoesNotRead(t *testing.T) {
	testaid.Nightly(t, "all calls must be sent before the silence ends the connection")
	c := serve(t, func(conn net.Conn) {
		r := bufio.NewReader(conn)
		for range 3 { // the login and a PING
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
	n, ended := newNode(c, "n"), make(chan error, calls)
	for range calls {
		n.Send(large, func(_ *protocol.Reply, err error) { ended <- err })
	}
	n.Close()
	for range calls { // a Send that waited would have returned only when the silence ended the connection
		if err := <-ended; !errors.Is(err, errClosed) {
			t.Fatalf("got error %v, want errClosed", err)
		}
	}
}
