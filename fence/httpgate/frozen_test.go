package httpgate_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/fence/httpgate"
)

const grace = 5 * time.Second

// pipeServer is a real http.Server on connections in memory, so that it can run under a fake clock.
type pipeServer struct {
	t         *testing.T
	protocols http.Protocols
	conns     chan net.Conn
	closed    chan struct{}
}

func servePipes(t *testing.T, http2 bool, h http.Handler) *pipeServer {
	s := &pipeServer{t: t, conns: make(chan net.Conn), closed: make(chan struct{})}
	s.protocols.SetHTTP1(!http2)
	s.protocols.SetUnencryptedHTTP2(http2)
	server := &http.Server{Handler: h, Protocols: &s.protocols}
	go func() { _ = server.Serve(s) }()
	t.Cleanup(func() { _ = server.Close() })
	return s
}

func (s *pipeServer) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *pipeServer) Close() error   { close(s.closed); return nil }
func (s *pipeServer) Addr() net.Addr { return new(net.TCPAddr) }

// holder returns a client with its own connection. While it is frozen, it reads nothing from that connection, as a
// suspended process would.
func (s *pipeServer) holder(c fence.Claim) (client *http.Client, freeze, thaw func()) {
	frozen, thawed := make(chan struct{}), make(chan struct{})
	transport := &http.Transport{Protocols: &s.protocols, DialContext: func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		s.conns <- theirs
		return freezable{ours, frozen, thawed}, nil
	}}
	thaw = sync.OnceFunc(func() { close(thawed) })
	s.t.Cleanup(func() { thaw(); transport.CloseIdleConnections() })
	open := httpgate.Open
	if c.Shared {
		open = httpgate.OpenShared
	}
	return open(&http.Client{Transport: transport}, "x", c.Token), func() { close(frozen) }, thaw
}

type freezable struct {
	net.Conn
	frozen, thawed chan struct{}
}

func (c freezable) Read(p []byte) (int, error) {
	select {
	case <-c.frozen:
		<-c.thawed
	default:
	}
	return c.Conn.Read(p)
}

// send makes a request in the background, and returns once it has finished or is blocked.
func send(c *http.Client, method, path string, body io.Reader) <-chan error {
	done := make(chan error, 1)
	go func() {
		r, err := http.NewRequest(method, "http://stock.example"+path, body)
		if err != nil {
			done <- err
			return
		}
		resp, err := c.Do(r)
		if err == nil {
			_, err = io.Copy(io.Discard, resp.Body)
			err = errors.Join(err, resp.Body.Close())
			if resp.StatusCode != http.StatusOK {
				err = errors.New(resp.Status)
			}
		}
		done <- err
	}()
	synctest.Wait()
	return done
}

// wantServedAfter sends a request with c's token, and checks how long it waits.
func (s *pipeServer) wantServedAfter(c fence.Claim, want time.Duration) {
	s.t.Helper()
	client, _, _ := s.holder(c)
	began := time.Now()
	select {
	case err := <-send(client, http.MethodGet, "/next", nil):
		if waited := time.Since(began); err != nil || waited != want {
			s.t.Errorf("%v got error %v after %v, want to be served after %v", c, err, waited, want)
		}
	case <-time.After(time.Hour):
		s.t.Errorf("%v still waits after an hour, want to be served after %v", c, want)
	}
}

// first serves the path /first with h, and other paths with an empty response.
func first(h http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/first" {
			h(w, r)
		}
	})
}

func eachProtocol(t *testing.T, test func(t *testing.T, http2 bool)) {
	for name, http2 := range map[string]bool{"HTTP 1": false, "HTTP 2": true} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, http2) }) })
	}
}

// opaque is middleware whose writer has no optional methods, and so no deadlines.
func opaque(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { next.ServeHTTP(struct{ http.ResponseWriter }{w}, r) })
}

func TestFrozenTransferDoesNotBlockTheNextHolder(t *testing.T) {
	const cleanUp = 3 * time.Second
	transfers := map[string]struct {
		upload bool
		handle func(http.ResponseWriter, *http.Request) error
	}{
		"upload": {true, func(_ http.ResponseWriter, r *http.Request) error {
			_, err := io.ReadAll(r.Body)
			return errors.Join(err, r.Body.Close())
		}},
		"download": {false, func(w http.ResponseWriter, _ *http.Request) error {
			_, err := w.Write(make([]byte, 1<<20))
			return err
		}},
		"events": {false, func(w http.ResponseWriter, r *http.Request) error {
			for r.Context().Err() == nil { // such handlers rarely check what they write
				_, _ = w.Write(make([]byte, 1000))
				w.(http.Flusher).Flush()
			}
			return r.Context().Err()
		}},
	}
	for name, transfer := range transfers {
		for where, around := range map[string]func(http.Handler) http.Handler{"": func(h http.Handler) http.Handler { return h }, " behind middleware": opaque} {
			t.Run(name+where, func(t *testing.T) {
				eachProtocol(t, func(t *testing.T, http2 bool) {
					begin, failed := make(chan struct{}), make(chan error, 1)
					s := servePipes(t, http2, around(newGate(t, "x", nil).Handler(first(func(w http.ResponseWriter, r *http.Request) {
						<-begin
						failed <- transfer.handle(w, r)
						time.Sleep(cleanUp)
					}))))
					client, freeze, thaw := s.holder(fence.Claim{Token: 33})
					var body io.Reader
					rest, sender := io.Pipe()
					if transfer.upload {
						body = io.MultiReader(strings.NewReader("the first half"), rest)
					}
					result := send(client, http.MethodPost, "/first", body)
					freeze()
					close(begin)
					time.Sleep(time.Hour)
					if len(failed) > 0 {
						t.Fatalf("the transfer ended with %v, although no newer holder had come", <-failed)
					}

					s.wantServedAfter(fence.Claim{Token: 34}, grace+cleanUp)
					thaw()
					_ = sender.Close()
					if err := <-failed; err == nil {
						t.Error("the handler got no error")
					}
					if err := <-result; err == nil {
						t.Error("the frozen holder was told that its request had succeeded")
					}
				})
			})
		}
	}
}

// Sending a byte now and then does not extend the grace period.
func TestSlowUploadIsEndedToo(t *testing.T) {
	eachProtocol(t, func(t *testing.T, http2 bool) {
		s := servePipes(t, http2, newGate(t, "x", nil).Handler(first(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.ReadAll(r.Body) })))
		client, _, _ := s.holder(fence.Claim{Token: 33})
		body, sender := io.Pipe()
		result := send(client, http.MethodPut, "/first", body)
		var sending sync.WaitGroup
		sending.Go(func() {
			defer sender.Close()
			for range 100 {
				_, _ = sender.Write([]byte("x"))
				time.Sleep(700 * time.Millisecond)
			}
		})
		s.wantServedAfter(fence.Claim{Token: 34}, grace)
		if err := <-result; err == nil {
			t.Error("the slow holder was told that its upload had succeeded")
		}
		sending.Wait()
	})
}

// The socket's buffers can accept such a stream for hours after the client has frozen.
func TestSlowStreamIsEndedToo(t *testing.T) {
	eachProtocol(t, func(t *testing.T, http2 bool) {
		s := servePipes(t, http2, newGate(t, "x", nil).Handler(first(func(w http.ResponseWriter, _ *http.Request) {
			for range 100 {
				time.Sleep(time.Second)
				if _, err := io.WriteString(w, "x"); err != nil {
					return
				}
			}
		})))
		client, _, _ := s.holder(fence.Claim{Token: 33})
		result := send(client, http.MethodGet, "/first", nil)
		s.wantServedAfter(fence.Claim{Token: 34}, time.Second+grace)
		if err := <-result; err == nil {
			t.Error("half a response looked complete")
		}
	})
}

func TestSupersededRequestMayFinishItsUploadAndItsWork(t *testing.T) {
	eachProtocol(t, func(t *testing.T, http2 bool) {
		const upload, work = grace - time.Second, time.Minute
		s := servePipes(t, http2, newGate(t, "x", nil).Handler(first(func(w http.ResponseWriter, r *http.Request) {
			_, err1 := io.ReadFull(r.Body, make([]byte, 1))
			time.Sleep(work)
			_, err2 := io.ReadAll(r.Body)
			_, err3 := w.Write(make([]byte, 1<<20))
			if err := errors.Join(err1, err2, err3, r.Body.Close(), r.Context().Err()); err != nil {
				t.Errorf("the handler got error %v, want none", err)
			}
		})))
		client, _, _ := s.holder(fence.Claim{Token: 33})
		body, sender := io.Pipe()
		result := send(client, http.MethodPut, "/first", body)
		time.AfterFunc(upload, func() {
			_, _ = io.WriteString(sender, "all of it")
			_ = sender.Close()
		})
		s.wantServedAfter(fence.Claim{Token: 34}, upload+work)
		if err := <-result; err != nil {
			t.Errorf("finished work was reported as %v", err)
		}
	})
}

// byValue is a Store that cannot be a map key.
type byValue struct {
	*httpgate.Memory
	_ []int
}

func TestWhichRequestsEndAFrozenDownload(t *testing.T) {
	exclusive := func(token fence.Token) fence.Claim { return fence.Claim{Token: token} }
	shared := func(token fence.Token) fence.Claim { return fence.Claim{Token: token, Shared: true} }
	one, uncomparable := new(httpgate.Memory), byValue{Memory: new(httpgate.Memory)}
	for name, c := range map[string]struct {
		frozen, next fence.Claim
		stores       []httpgate.Store // of the first and the last gate
		ends         bool
	}{
		"a writer after a reader":      {shared(33), exclusive(34), nil, true},
		"a reader after a writer":      {exclusive(33), shared(34), nil, true},
		"a reader after a reader":      {shared(33), shared(34), nil, false},
		"the same holder":              {exclusive(33), exclusive(33), nil, false},
		"an older holder":              {exclusive(33), exclusive(32), nil, false},
		"another gate with that Store": {exclusive(33), exclusive(34), []httpgate.Store{one, one}, true},
		"another gate with its own":    {exclusive(33), exclusive(34), []httpgate.Store{nil, nil}, false},
		"an uncomparable Store":        {exclusive(33), exclusive(34), []httpgate.Store{uncomparable}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if c.stores == nil {
					c.stores = []httpgate.Store{nil}
				}
				var servers []*pipeServer
				for _, store := range c.stores {
					gate := newGate(t, "x", &httpgate.Options{Store: store})
					servers = append(servers, servePipes(t, false, gate.Handler(first(func(w http.ResponseWriter, _ *http.Request) {
						_, _ = w.Write(make([]byte, 1<<20))
					}))))
				}
				client, freeze, thaw := servers[0].holder(c.frozen)
				freeze()
				result := send(client, http.MethodGet, "/first", nil)
				next, _, _ := servers[len(servers)-1].holder(c.next)
				served := send(next, http.MethodGet, "/next", nil)
				time.Sleep(time.Hour)
				thaw()
				if err := <-result; (err != nil) != c.ends {
					t.Errorf("the download got error %v, want it to be ended: %v", err, c.ends)
				}
				<-served
			})
		})
	}
}

// delayedStore is slow to hear of token 34.
type delayedStore struct{ httpgate.Memory }

func (s *delayedStore) Enter(ctx context.Context, resource string, c fence.Claim) (func(), error) {
	if c.Token == 34 {
		time.Sleep(time.Second)
	}
	return s.Memory.Enter(ctx, resource, c)
}

func TestFrozenHolderThatOvertakesTheNextOneIsEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := newGate(t, "x", &httpgate.Options{Store: new(delayedStore)})
		s := servePipes(t, false, gate.Handler(first(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 1<<20)) })))
		client, freeze, _ := s.holder(fence.Claim{Token: 33})
		freeze()
		const lead = time.Second / 2
		time.AfterFunc(lead, func() { _, _ = client.Get("http://stock.example/first") })
		s.wantServedAfter(fence.Claim{Token: 34}, lead+grace)
	})
}

func TestBodiesPassThroughUnchanged(t *testing.T) {
	echo := newGate(t, "x", nil).Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if n, failed := w.(io.ReaderFrom).ReadFrom(bytes.NewReader(body)); int(n) != len(body) || errors.Join(err, failed) != nil {
			t.Errorf("wrote %d of %d bytes, with errors %v and %v", n, len(body), err, failed)
		}
	}))
	for _, size := range []int{0, 1, 64 << 10, 64<<10 + 1, 1_000_000} {
		want := string(bytes.Repeat([]byte("0123456"), size)[:size])
		if got, err := call(httpgate.Open(&http.Client{Transport: local{echo}}, "x", 5), http.MethodPut, want); got != want || err != nil {
			t.Errorf("got %d bytes and error %v, want the %d bytes that were sent", len(got), err, size)
		}
	}
}

func TestHandlerKeepsTheWritersOptionalMethods(t *testing.T) {
	server := httptest.NewServer(newGate(t, "x", nil).Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if err := http.NewResponseController(w).SetWriteDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Errorf("SetWriteDeadline: %v", err)
		}
		if w.(interface{ CloseNotify() <-chan bool }).CloseNotify() == nil {
			t.Error("CloseNotify returned no channel")
		}
		if err := w.(http.Pusher).Push("/", nil); !errors.Is(err, http.ErrNotSupported) {
			t.Errorf("Push on HTTP/1: got %v, want http.ErrNotSupported", err)
		}
		if _, ok := w.(io.StringWriter); !ok {
			t.Error("WriteString is missing")
		}
	})))
	defer server.Close()
	resp, err := httpgate.Open(server.Client(), "x", 5).Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
}

type panickingWriter struct{ http.ResponseWriter }

func (panickingWriter) Write([]byte) (int, error) { panic("a bug in middleware") }

// In any other goroutine, the panic would end the process.
func TestPanicInAWriteReachesTheHandler(t *testing.T) {
	h := newGate(t, "x", nil).Handler(&store{value: "10"})
	var got []any
	outer := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() { got = append(got, recover()) }()
		h.ServeHTTP(panickingWriter{w}, r)
	})
	for range 2 { // the first request must have left the gate
		_, _ = call(httpgate.Open(&http.Client{Transport: local{outer}}, "x", 5), http.MethodGet, "")
	}
	if want := []any{"a bug in middleware", "a bug in middleware"}; !slices.Equal(got, want) {
		t.Errorf("recovered %v, want %v", got, want)
	}
}
