package redisnode

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// twoReplies answers the request that lentPipe.request sends.
const twoReplies = "*2\r\n$4\r\na\r\nb\r\n:1\r\n+OK\r\n"

// lentPipe is a pipe under a fake clock. The test plays its server.
type lentPipe struct {
	*pipe
	t      *testing.T
	node   *Node
	wire   net.Conn     // the server's end of the connection
	server io.Writer    // writes to sealed, through TLS if that is used
	sealed bytes.Buffer // see seal
	done   chan error   // gets the result of pipe.read
}

// divertedConn is a connection whose writes go to w.
type divertedConn struct {
	net.Conn
	w io.Writer
}

func (c *divertedConn) Write(b []byte) (int, error) { return c.w.Write(b) }

// withLoan runs test on a pipe whose reader stands by, without and with TLS.
func withLoan(t *testing.T, test func(*testing.T, *lentPipe)) {
	web := httptest.NewTLSServer(nil) // has a certificate
	web.Close()
	for name, config := range map[string]*tls.Config{"plain": nil, "TLS": web.TLS} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newLentPipe(t, config)
				defer p.end(errClosed)
				p.beginLoan()
				test(t, p)
			})
		})
	}
}

func newLentPipe(t *testing.T, config *tls.Config) *lentPipe {
	client, wire := net.Pipe()
	diverted := &divertedConn{wire, wire}
	p := &lentPipe{t: t, wire: wire, server: diverted, done: make(chan error, 1)}
	if config != nil {
		secure, server := tls.Client(client, &tls.Config{InsecureSkipVerify: true}), tls.Server(diverted, config)
		go secure.Handshake()
		if err := server.Handshake(); err != nil {
			t.Fatal(err)
		}
		client, p.server = secure, server
	}
	diverted.w = &p.sealed
	p.pipe = newPipe(&connection{Conn: client})
	p.loan.possible = true
	p.node = newNode(&reconn{pipe: p.pipe}, "")
	go io.Copy(io.Discard, wire)
	go func() { p.done <- p.read(bufio.NewReader(client)) }()
	return p
}

// seal returns the bytes that carry text over the wire.
func (p *lentPipe) seal(text string) []byte {
	p.sealed.Reset()
	io.WriteString(p.server, text)
	return bytes.Clone(p.sealed.Bytes())
}

// deliver passes bytes to the client, and lets it handle them if it is reading. No time passes.
func (p *lentPipe) deliver(sealed []byte) {
	go p.wire.Write(sealed)
	synctest.Wait()
}

func (p *lentPipe) request() *commandBatch {
	b := &commandBatch{commands: [][]string{{"ONE"}, {"TWO", "\r\n"}}, ended: make(chan error, 1)}
	p.send(p.session, b)
	return b
}

// call sends a request as package quorum does. The caller is free to see a cancellation or a
// timeout once returned is closed.
func (p *lentPipe) call() (b *commandBatch, returned chan struct{}) {
	read := p.node.ExpectReply()
	b, returned = p.request(), make(chan struct{})
	go func() {
		defer close(returned)
		read()
	}()
	synctest.Wait()
	return b, returned
}

func (p *lentPipe) roundTrip() {
	p.t.Helper()
	b, _ := p.call()
	p.deliver(p.seal(twoReplies))
	p.wantAnswered(b)
}

func (p *lentPipe) beginLoan() {
	p.t.Helper()
	for range 1 + callsBeforeLoan {
		p.roundTrip()
	}
	p.wantLoan(true)
}

func (p *lentPipe) wantLoan(want bool) {
	p.t.Helper()
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.loan.open != want {
		p.t.Fatalf("the reader stands by: %v, want %v", p.loan.open, want)
	}
}

func (p *lentPipe) wantAnswered(b *commandBatch) {
	p.t.Helper()
	if len(b.ended) == 0 {
		p.t.Fatal("the request is still pending")
	}
	want := []any{[]any{"a\r\nb", int64(1)}, "OK"}
	if err := <-b.ended; err != nil || !reflect.DeepEqual(b.replies, want) {
		p.t.Fatalf("got %q, %v", b.replies, err)
	}
}

// wantEnd waits for pipe.read to return, and checks its error unless want is nil.
func (p *lentPipe) wantEnd(want error, within time.Duration) {
	p.t.Helper()
	began := time.Now()
	err := <-p.done
	if took := time.Since(began); took > within || want != nil && !errors.Is(err, want) {
		p.t.Errorf("ended after %v with %v, want %v within %v", took, err, want, within)
	}
}

// Without a loan the reader blocks on the connection, so an idle client has no timer for it.
func TestLoanLastsWhileCallsFollowClosely(t *testing.T) {
	withLoan(t, func(_ *testing.T, p *lentPipe) {
		for range 20 {
			time.Sleep(loanTerm * 2 / 3)
			p.roundTrip()
			p.wantLoan(true)
		}
		for range 20 {
			time.Sleep(loanTerm)
			p.wantLoan(false)
			p.roundTrip()
			p.wantLoan(false)
		}
	})
}

// Wherever a reply or its TLS record is cut, the caller can leave, and the reader gets all of it.
func TestLoanWithReplyCutAtEveryByte(t *testing.T) {
	withLoan(t, func(t *testing.T, p *lentPipe) {
		for cut, last := 0, false; !last; cut++ {
			began := time.Now()
			b, returned := p.call()
			reply := p.seal(twoReplies)
			last = cut == len(reply)-1
			p.deliver(reply[:cut])
			<-returned
			if took := time.Since(began); took > loanTerm {
				t.Fatalf("with %d bytes the caller was held for %v", cut, took)
			}
			p.deliver(reply[cut:])
			p.wantAnswered(b)
			p.beginLoan()
		}
	})
}

func TestLoanDelaysNoOtherRequest(t *testing.T) {
	withLoan(t, func(_ *testing.T, p *lentPipe) {
		between := p.request() // like a renewal, it has no caller that reads
		p.deliver(p.seal(twoReplies))
		p.wantAnswered(between)

		secondCaller := func() *commandBatch { b, _ := p.call(); return b }
		for _, send := range []func() *commandBatch{p.request, secondCaller} {
			p.beginLoan()
			first, _ := p.call()
			for _, b := range []*commandBatch{first, send()} {
				p.deliver(p.seal(twoReplies))
				p.wantAnswered(b)
			}
		}
	})
}

func TestLoanOfAnIdleConnectionThatEnds(t *testing.T) {
	withLoan(t, func(_ *testing.T, p *lentPipe) {
		p.wire.Close()
		p.wantEnd(io.EOF, loanTerm)
	})
	withLoan(t, func(_ *testing.T, p *lentPipe) {
		p.end(errClosed)
		p.wantEnd(errClosed, 0)
	})
}

// Such calls read nothing either, so they would hide the end of the connection.
func TestLoanIsNotKeptByCallsThatSendNothing(t *testing.T) {
	withLoan(t, func(_ *testing.T, p *lentPipe) {
		p.wire.Close()
		p.node.ExpectReply()()
		p.node.ExpectReply()()
		p.wantEnd(io.EOF, 0)
	})
}

func TestLoanOfAConnectionThatEndsDuringACall(t *testing.T) {
	for name, c := range map[string]struct {
		fault  func(*lentPipe)
		want   error
		within time.Duration
	}{
		"Close":      {func(p *lentPipe) { p.end(errClosed) }, errClosed, 0},
		"hang-up":    {func(p *lentPipe) { p.wire.Close() }, io.EOF, 0},
		"bad number": {func(p *lentPipe) { p.deliver(p.seal("+OK\r\n:x\r\n")) }, resp.ErrNotRedis, 0},
		"bad length": {func(p *lentPipe) { p.deliver(p.seal("$x\r\n")) }, resp.ErrNotRedis, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withLoan(t, func(t *testing.T, p *lentPipe) {
				b, _ := p.call()
				c.fault(p)
				p.wantEnd(c.want, c.within)
				if err := <-b.ended; !errors.Is(err, c.want) {
					t.Errorf("got error %v, want %v", err, c.want)
				}
			})
		})
	}
}

func TestLoanOfAConnectionThatStalls(t *testing.T) {
	withLoan(t, func(t *testing.T, p *lentPipe) {
		b, _ := p.call()
		began := time.Now()
		if err := <-b.ended; err != errNoAnswer || time.Since(began) > giveUpAfter+2*silenceTick {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}

func TestLoanWithAReplyTooMany(t *testing.T) {
	withLoan(t, func(_ *testing.T, p *lentPipe) {
		b, _ := p.call()
		p.deliver(p.seal(twoReplies + "+OK\r\n"))
		p.wantAnswered(b)
		p.wantEnd(nil, 0)
	})
}

func TestLoanNeedsASocket(t *testing.T) {
	for conn, want := range map[net.Conn]bool{&net.TCPConn{}: true, &net.UnixConn{}: true, &divertedConn{}: false} {
		if interruptible(conn) != want || interruptible(tls.Client(conn, nil)) != want {
			t.Errorf("%T: want %v, with and without TLS", conn, want)
		}
	}
}
