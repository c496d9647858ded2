package redisnode

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"reflect"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/redisurl"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// An idle connection that has ended costs its next user nothing.
func TestConnectionEndedWhileIdle(t *testing.T) {
	c := serve(t, pingOnce)
	for range 5 {
		if reply, err := c.Do(t.Context(), "PING"); err != nil || reply != "PONG" {
			t.Fatalf("PING returned %v, %v, want PONG", reply, err)
		}
		for c.openPipe() != nil { // the end has to be read first
			runtime.Gosched()
		}
	}
}

// A server that is busy with a script does not report its run_id.
func TestAMissingRunIDIsNotADifferentServer(t *testing.T) {
	var connections atomic.Int64
	c := serve(t, func(conn net.Conn) {
		info := "+run_id:a\r\n"
		if connections.Add(1)%2 == 0 {
			info = "-BUSY Redis is busy running a script.\r\n"
		}
		answer(conn, func(args []any) string {
			switch args[0] {
			case "INFO":
				return info
			case "SUBSCRIBE":
				return "*3\r\n+subscribe\r\n+x\r\n:1\r\n"
			}
			return "+PONG\r\n"
		})
	})
	if _, err := c.Do(t.Context(), "PING"); err != nil {
		t.Fatal(err)
	}
	ctx, heard := context.WithCancel(t.Context())
	if err := c.Listen(ctx, "x", heard, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got error %v, want context.Canceled", err)
	}
	if _, err := c.checkOneServer(t.Context()); err != nil {
		t.Error(err)
	}
}

// One connection says nothing about where the others lead.
func TestASurveyNeedsAllItsConnections(t *testing.T) {
	var connections atomic.Int64
	c := serve(t, func(conn net.Conn) {
		nth := connections.Add(1)
		if nth == 1 {
			answer(conn, func([]any) string { return "+run_id:a\r\n" })
		}
	})
	c.conns.setSeveralServers(true)
	if _, err := c.checkOneServer(t.Context()); err == nil || !c.conns.hasSeveralServers() {
		t.Errorf("the address counts as one server: %v", err)
	}
}

// Commands that wait for a connection are sent in the order in which they were started. Cancelled
// commands are left out.
func TestCommandsKeepTheirOrderDuringADial(t *testing.T) {
	const commands = 20
	begun := make(chan struct{})
	var got []any
	c := serve(t, func(conn net.Conn) {
		answer(conn, func(args []any) string {
			if args[0] == "INFO" {
				<-begun
			} else if args[0] != proxyProbe[0] {
				got = append(got, args[0])
			}
			return "+OK\r\n"
		})
	})
	var want []any
	var callers sync.WaitGroup
	for i := range commands {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		ended := make(chan error, 1)
		callers.Go(func() {
			_, err := c.Do(ctx, strconv.Itoa(i))
			ended <- err
		})
		for waiting := 0; waiting <= len(want); runtime.Gosched() {
			c.mu.Lock()
			waiting = len(c.awaitingDial)
			c.mu.Unlock()
		}
		if i%5 != 0 {
			want = append(want, strconv.Itoa(i))
			continue
		}
		cancel()
		if err := <-ended; !errors.Is(err, ErrNotSent) || !errors.Is(err, context.Canceled) {
			t.Errorf("got error %v, want ErrNotSent and context.Canceled", err)
		}
	}
	close(begun)
	callers.Wait()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A connection closes immediately even if writes block. TLS would spend seconds on its close_notify
// alert, and all callers would wait for it.
func TestEndOfAFullConnection(t *testing.T) {
	server := httptest.NewTLSServer(nil) // has a certificate
	defer server.Close()
	raw, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	stuck := &stuckConn{Conn: raw, ended: ended}
	secure := tls.Client(stuck, &tls.Config{InsecureSkipVerify: true})
	if err := secure.Handshake(); err != nil {
		t.Fatal(err)
	}
	stuck.full = true
	go newPipe(&connection{Conn: secure}).end(errNoAnswer)
	select {
	case <-ended:
	case <-time.After(2 * time.Second):
		t.Error("it has not ended")
		raw.Close()
	}
}

// stuckConn is a connection whose writes block once it is full.
type stuckConn struct {
	net.Conn
	full  bool
	ended chan struct{}
}

func (c *stuckConn) Write(b []byte) (int, error) {
	if c.full {
		<-c.ended
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

func (c *stuckConn) Close() error {
	close(c.ended)
	return c.Conn.Close()
}

// A message gets time to arrive completely, even if it begins just before the next ping is due.
func TestMessageInPieces(t *testing.T) {
	wantMessage(t, func(conn net.Conn) {
		_, _ = resp.Read(bufio.NewReader(conn))
		time.Sleep(silenceTimeout - time.Millisecond)
		io.WriteString(conn, aMessage[:10])
		time.Sleep(silenceTimeout / 2)
		io.WriteString(conn, aMessage[10:])
	})
}

// A server that refuses PING, because of permissions or a full disk, is still alive.
func TestListeningWithoutPing(t *testing.T) {
	wantMessage(t, func(conn net.Conn) {
		r := bufio.NewReader(conn)
		_, _ = resp.Read(r)
		io.WriteString(conn, "*3\r\n+subscribe\r\n+x\r\n:1\r\n")
		_, _ = resp.Read(r)
		io.WriteString(conn, "-NOPERM this user has no permissions to run the 'ping' command\r\n"+aMessage)
	})
}

const aMessage = "*3\r\n$7\r\nmessage\r\n$1\r\nx\r\n$5\r\nhello\r\n"

// wantMessage checks that a subscriber receives aMessage from server.
func wantMessage(t *testing.T, server func(net.Conn)) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		var serving sync.WaitGroup
		defer serving.Wait()
		defer ours.Close()
		serving.Go(func() {
			defer theirs.Close()
			server(theirs)
			_, _ = io.Copy(io.Discard, theirs)
		})
		var heard string
		c := &connection{Conn: ours, r: bufio.NewReader(ours)}
		err := new(reconn).receive(c, "x", func() {}, func(message string) {
			heard = message
			ours.Close()
		})
		if heard != "hello" {
			t.Errorf("receive delivered %q and returned %v, want the message \"hello\"", heard, err)
		}
	})
}

// A closed node makes no connections.
func TestNoSurveyAfterClose(t *testing.T) {
	var connections atomic.Int64
	c := serve(t, func(net.Conn) { connections.Add(1) })
	c.Close()
	n := newNode(c, "n")
	_, err := n.Hello(t.Context(), protocol.Hello{Intent: protocol.IntentDeclareNew})
	wantCallError(t, err, false, false)
	if _, err = n.Examine(t.Context(), protocol.Exam{}); !errors.Is(err, errClosed) {
		t.Errorf("got error %v, want errClosed", err)
	}
	if got := connections.Load(); got != 0 {
		t.Errorf("%d connections", got)
	}
}

// serve returns a reconn whose connections are each handled by a call of server.
func serve(t *testing.T, server func(net.Conn)) *reconn {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	t.Cleanup(func() { l.Close() })
	serving.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				defer conn.Close()
				server(conn)
			})
		}
	})
	u, err := redisurl.Parse(l.Addr().String(), nil)
	if err != nil {
		t.Fatal(err)
	}
	target := newTarget(u, &Options{})
	c := newConn(target)
	t.Cleanup(func() { c.Close() })
	return c
}

// answer answers commands until the connection ends.
func answer(conn net.Conn, reply func(args []any) string) {
	for r := bufio.NewReader(conn); ; {
		command, err := resp.Read(r)
		if err != nil {
			return
		}
		io.WriteString(conn, reply(command.([]any)))
	}
}

// pingOnce is a server that closes the connection after one PING.
func pingOnce(conn net.Conn) {
	lines := bufio.NewScanner(conn)
	for lines.Scan() {
		switch line := lines.Text(); {
		case line == "INFO", line == proxyProbe[0]:
			io.WriteString(conn, "$-1\r\n")
		case line == "PING":
			io.WriteString(conn, "+PONG\r\n")
			return
		}
	}
}

func TestInitOfASilentServerReportsATimeout(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for _, scheme := range []string{"redis://", "rediss://"} {
		node, err := openOne(scheme+silent.Addr().String(), nil)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		if _, err := node.checkOneServer(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: got %v, want a timeout", scheme, err)
		}
		cancel()
		node.Close()
	}
}
