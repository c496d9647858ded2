package redisnode

import (
	"bufio"
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/redis/redisnode/internal/codec"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
	"example.com/redlock/internal/shared/lists"
)

var _ quorum.Node = (*Node)(nil)

// fakeServer answers a command. It returns an error for an error reply.
type fakeServer interface {
	do(command []string) (any, error)
}

// nodeOn returns a node whose connections lead to fake, which gets every command after the login. The connections
// are in memory, so that they also work in virtual time.
func nodeOn(t *testing.T, fake fakeServer) *Node {
	dial := func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go answerFrom(fake, theirs)
		return ours, nil
	}
	n, err := openOne("redis://server", &Options{Dial: dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

// answerFrom answers commands until the connection ends. It reads ahead like a socket, because the client may write
// again before it reads.
func answerFrom(fake fakeServer, conn net.Conn) {
	commands := make(chan []string, 100)
	go func() {
		defer close(commands)
		for r := bufio.NewReader(conn); ; {
			words, err := resp.Read(r)
			if err != nil {
				return
			}
			command, _ := resp.Strings(words)
			commands <- command
		}
	}()
	<-commands // the login asks which server this is
	io.WriteString(conn, onTheWire(nil))
	for command := range commands {
		var reply any
		var err error
		if !slices.Equal(command, proxyProbe) {
			reply, err = fake.do(command)
		}
		if err != nil {
			reply = err
		}
		io.WriteString(conn, onTheWire(reply))
	}
}

func onTheWire(reply any) string {
	switch reply := reply.(type) {
	case string:
		return string(resp.AppendBulk(nil, reply))
	case error:
		return "-" + reply.Error() + "\r\n"
	case int64:
		return fmt.Sprintf(":%d\r\n", reply)
	case []any:
		return string(resp.AppendArray(nil, len(reply))) + strings.Join(lists.Map(reply, onTheWire), "")
	}
	return "$-1\r\n"
}

// loggingServer logs commands and answers them with a function.
type loggingServer struct {
	mu     sync.Mutex // guards the fields, for a node with several connections
	answer func(command string, args []string) (any, error)
	log    []string
}

func (f *loggingServer) do(args []string) (any, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	command := args[0]
	if command == "SCRIPT" {
		command = "SCRIPT " + args[1]
	}
	f.log = append(f.log, command)
	return f.answer(command, args)
}

var okReply = []any{"A"}

var oneRelease = &protocol.Call{Keys: keyspace, MaxTTL: 1, Ops: []protocol.Op{{Kind: protocol.Release, Name: "x", ID: idA}}}

// server is a loggingServer that knows which scripts are loaded, and can refuse
// commands.
func server(refuse map[string]error) *loggingServer {
	loaded := map[string]bool{}
	f := &loggingServer{}
	f.answer = func(command string, args []string) (any, error) {
		if err := refuse[command]; err != nil {
			return nil, err
		}
		switch command {
		case "SCRIPT LOAD":
			sha := fmt.Sprintf("%x", sha1.Sum([]byte(args[2])))
			loaded[sha] = true
			return sha, nil
		case "EVAL":
			loaded[fmt.Sprintf("%x", sha1.Sum([]byte(args[1])))] = true
		case "SCRIPT FLUSH":
			clear(loaded)
			return "OK", nil
		case "EVALSHA":
			if !loaded[args[1]] {
				return nil, errors.New("NOSCRIPT No matching script. Please use EVAL.")
			}
		}
		return okReply, nil
	}
	return f
}

func wantLog(t *testing.T, f *loggingServer, want string) {
	t.Helper()
	if got := strings.Join(f.log, ", "); got != want {
		t.Errorf("sent %s\nwant %s", got, want)
	}
	f.log = nil
}

func call(t *testing.T, n *Node) {
	t.Helper()
	if _, err := n.Call(t.Context(), oneRelease); err != nil {
		t.Fatal(err)
	}
}

// Faults: B77.
func TestNoScriptLoadsAndRetriesOnce(t *testing.T) {
	f := server(nil)
	n := nodeOn(t, f)
	call(t, n)
	wantLog(t, f, "SCRIPT LOAD, EVALSHA")
	call(t, n)
	wantLog(t, f, "EVALSHA")
	f.do([]string{"SCRIPT", "FLUSH"})
	f.log = nil
	call(t, n)
	wantLog(t, f, "EVALSHA, SCRIPT LOAD, EVALSHA")
}

// Faults: B77.
func TestAQueryNeedsScriptLoadOnlyIfEvalIsRefused(t *testing.T) {
	for want, refuse := range map[string]map[string]error{
		"EVALSHA, EVAL":                       nil,
		"EVALSHA, EVAL, SCRIPT LOAD, EVALSHA": {"EVAL": errors.New("NOPERM this user has no permissions to run the 'eval' command")},
	} {
		f := server(refuse)
		if _, err := nodeOn(t, f).runScript(t.Context(), codec.ReadQueue(protocol.Queue{Keys: keyspace}).Eval); err != nil {
			t.Error(err)
		}
		wantLog(t, f, want)
	}
}

// Faults: B79.
func TestARefusedCommandIsNotRepeated(t *testing.T) {
	for refused, want := range map[string]string{"EVALSHA": "EVAL", "SCRIPT LOAD": "EVAL", "EVAL": "EVALSHA"} {
		for _, refusal := range []string{"NOPERM this user has no permissions", "ERR unknown command"} {
			f := server(map[string]error{refused: errors.New(refusal)})
			n := nodeOn(t, f)
			call(t, n)
			f.log = nil
			call(t, n)
			wantLog(t, f, want)
		}
	}
}

// Faults: B79.
func TestAnErrorIfNoScriptIsAllowed(t *testing.T) {
	denied := errors.New("NOPERM this user has no permissions")
	f := server(map[string]error{"EVALSHA": denied, "EVAL": denied, "SCRIPT LOAD": denied})
	n := nodeOn(t, f)
	for range 2 {
		_, err := n.Call(t.Context(), oneRelease)
		wantCallError(t, err, false, true)
	}
	// Once it is permitted, EVALSHA is used again.
	f.answer = server(nil).answer
	call(t, n)
	f.log = nil
	call(t, n)
	wantLog(t, f, "EVALSHA")
}

func wantCallError(t *testing.T, err error, sent, denied bool) {
	t.Helper()
	var call *protocol.CallError
	if !errors.As(err, &call) || call.Sent != sent || call.Denied != denied {
		t.Errorf("%v: got %+v, want sent %v, denied %v", err, call, sent, denied)
	}
}

func TestErrorsOfConnections(t *testing.T) {
	for _, test := range []struct {
		err          error
		sent, denied bool
	}{
		{err: io.EOF, sent: true},
		{err: context.DeadlineExceeded, sent: true},
		{err: notSent(context.DeadlineExceeded)},
		{err: &net.OpError{Op: "dial", Err: errors.New("connection refused")}},
		{err: &net.OpError{Op: "read", Err: errors.New("connection reset")}, sent: true},
		{err: notSent(resp.Error("WRONGPASS invalid username-password pair")), denied: true},
	} {
		wantCallError(t, callError(test.err), test.sent, test.denied)
	}
}

func TestErrorRepliesToCalls(t *testing.T) {
	for _, test := range []struct {
		reply        string
		sent, denied bool
	}{
		{reply: "ERR Error running script", sent: true},
		{reply: "LOADING Redis is loading the dataset in memory"},
		{reply: "ERR Error running script: READONLY You can't write against a read only replica."},
		{reply: "BUSY Redis is busy running a script."},
		{reply: "MASTERDOWN Link with MASTER is down"},
		{reply: "MISCONF Redis is configured to save RDB snapshots"},
		{reply: "NOREPLICAS Not enough good replicas to write."},
		{reply: "CLUSTERDOWN Hash slot not served"},
		{reply: "CROSSSLOT Keys in request don't hash to the same slot"},
		{reply: "NOPERM this user has no permissions to run the 'eval' command", denied: true},
		{reply: "NOAUTH Authentication required.", denied: true},
		{reply: "ERR unknown command 'EVAL', with args beginning with: ", denied: true},
		// A command that is refused inside the script:
		{reply: "ERR The user executing the script can't run this command or subcommand script: b1, on @user_script:1.", denied: true},
	} {
		n := nodeOn(t, &loggingServer{answer: func(string, []string) (any, error) { return nil, errors.New(test.reply) }})
		n.evalOnly.Store(true)
		_, err := n.Call(t.Context(), oneRelease)
		wantCallError(t, err, test.sent, test.denied)
		_, err = n.Hello(t.Context(), protocol.Hello{Keys: keyspace})
		wantCallError(t, err, test.sent, test.denied)
	}
}

// The errors of all nodes are in one message: each has to be short.
func TestProtectedModeIsSaidInOneSentence(t *testing.T) {
	const sentence = "DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the default user."
	refusal := notSent(errors.New(sentence + " In this mode connections are only accepted from the loopback interface. If you want to"))
	err := callError(refusal)
	wantCallError(t, err, false, true)
	if want := "not sent: " + sentence; err.Error() != want {
		t.Errorf("%q, want %q", err, want)
	}
}

func TestMalformedReplyMayHaveRun(t *testing.T) {
	f := &loggingServer{answer: func(string, []string) (any, error) { return "OK", nil }}
	_, err := nodeOn(t, f).Call(t.Context(), oneRelease)
	wantCallError(t, err, true, false)
	_, err = nodeOn(t, f).Hello(t.Context(), protocol.Hello{})
	wantCallError(t, err, true, false)
}

// Faults: B108.
func TestEveryKeyComesFromTheKeyspace(t *testing.T) {
	f := &loggingServer{}
	var keys []string
	f.answer = func(command string, args []string) (any, error) {
		if command == "EVAL" {
			var n int
			fmt.Sscan(args[2], &n)
			keys = append(keys, args[3:3+n]...)
		}
		return nil, errors.New("ERR Error running script")
	}
	n := nodeOn(t, f)
	n.evalOnly.Store(true)
	space := protocol.Keyspace{Namespace: "app"}
	n.Call(t.Context(), &protocol.Call{Keys: space, Ops: []protocol.Op{{Kind: protocol.Acquire, Mode: protocol.Shared, Name: "a}{b"}, {Kind: protocol.Inspect, Name: ""}}})
	n.Hello(t.Context(), protocol.Hello{Keys: space})
	n.Watch(t.Context(), protocol.Watch{Keys: space})
	n.Tokens(t.Context(), protocol.Tokens{Keys: space})
	n.Queue(t.Context(), protocol.Queue{Keys: space, Name: "a"})
	for _, key := range keys {
		if !strings.HasPrefix(key, "app:") {
			t.Errorf("key %q is outside the namespace", key)
		}
	}
	if len(keys) != 54 {
		t.Errorf("the scripts declare the %d keys %q, want 54", len(keys), keys)
	}
}

func TestClosedNodeDoesNotConnect(t *testing.T) {
	n, err := openOne("127.0.0.1:1", nil)
	if err != nil {
		t.Fatal(err)
	}
	n.Close()
	n.Close()
	_, err = n.Call(t.Context(), oneRelease)
	wantCallError(t, err, false, false)
	if !errors.Is(err, errClosed) {
		t.Errorf("got error %v, want errClosed", err)
	}
}

// openOne is Open for a URL that stands for one node.
func openOne(url string, o *Options) (*Node, error) {
	nodes, err := Open(url, o)
	if err != nil {
		return nil, err
	}
	return nodes[0], nil
}
