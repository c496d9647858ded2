package httpgate_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/fence/httpgate"
)

// raw begins an HTTP/1 request with token 33. rest follows the gate's headers.
func (s *pipeServer) raw(rest string) (net.Conn, *bufio.Reader) {
	conn, theirs := net.Pipe()
	s.conns <- theirs
	s.t.Cleanup(func() {
		_ = conn.Close()
		time.Sleep(time.Second) // net/http lingers
	})
	fmt.Fprint(conn, "POST /first HTTP/1.1\r\nHost: stock\r\nRedlock-Key: x\r\nRedlock-Fence: 33\r\n"+rest)
	return conn, bufio.NewReader(conn)
}

// ParseForm has its own limit of 10 MB, unless it sees a MaxBytesReader.
func TestMaxBytesHandlerSetsTheLimitOfAForm(t *testing.T) {
	const size = 11 << 20
	h := newGate(t, "x", nil).Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, len(r.FormValue("text")))
	}))
	for name, c := range map[string]struct {
		handler http.Handler
		want    int
	}{"larger": {http.MaxBytesHandler(h, 2*size), size}, "smaller": {http.MaxBytesHandler(h, 1000), 0}, "none": {h, 0}} {
		client := httpgate.Open(&http.Client{Transport: local{c.handler}}, "x", 5)
		resp, err := client.Post("http://stock.example/", "application/x-www-form-urlencoded", strings.NewReader("text="+strings.Repeat("x", size)))
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := io.ReadAll(resp.Body); string(got) != fmt.Sprint(c.want) {
			t.Errorf("limit %s: the handler got %s bytes, want %d", name, got, c.want)
		}
	}
}

func TestHandlersMaxBytesReaderNeedsNoMoreOfTheUpload(t *testing.T) {
	for answer, respond := range map[string]http.HandlerFunc{
		"an error":     func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "bad upload", http.StatusBadRequest) },
		"a redirect":   func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/form", http.StatusSeeOther) },
		"nothing":      func(http.ResponseWriter, *http.Request) {},
		"a short page": func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 2048)) },
		"a long page":  func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 2049)) },
		"a flush":      func(w http.ResponseWriter, _ *http.Request) { w.(http.Flusher).Flush() },
	} {
		for length, closes := range map[int]bool{200_000: true, 500: false} {
			t.Run(fmt.Sprint(answer, " for ", length, " bytes"), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := servePipes(t, false, newGate(t, "x", nil).Handler(first(func(w http.ResponseWriter, r *http.Request) {
						_, _ = io.ReadAll(http.MaxBytesReader(w, r.Body, 1000))
						respond(w, r)
					})))
					conn, in := s.raw(fmt.Sprintf("Content-Length: %d\r\n\r\n%s", length, strings.Repeat("x", min(length, 2000))))
					_ = conn.SetReadDeadline(time.Now().Add(time.Millisecond))
					if resp, err := http.ReadResponse(in, nil); err != nil || resp.Close != closes {
						t.Errorf("got %v and error %v, want a response at once that closes the connection: %v", resp, err, closes)
					}
				})
			})
		}
	}
}

func TestHandlerThatRespondsWhileItReadsKeepsItsConnection(t *testing.T) {
	// Without full duplex, net/http lets a handler read only until the response leaves its buffer.
	for size, duplex := range map[int]bool{2048: false, 100_000: true} {
		synctest.Test(t, func(t *testing.T) {
			s := servePipes(t, false, newGate(t, "x", nil).Handler(first(func(w http.ResponseWriter, r *http.Request) {
				if duplex {
					_ = http.NewResponseController(w).EnableFullDuplex()
				}
				_, _ = io.CopyN(w, r.Body, 10)
				if duplex {
					w.(http.Flusher).Flush()
				}
				_, _ = io.Copy(w, r.Body)
			})))
			conn, in := s.raw(fmt.Sprintf("Content-Length: %d\r\n\r\n", size))
			go func() { _, _ = conn.Write(make([]byte, size)) }()
			resp, err := http.ReadResponse(in, nil)
			if err != nil {
				t.Fatal(err)
			}
			if n, err := io.Copy(io.Discard, resp.Body); int(n) != size || err != nil || resp.Close {
				t.Errorf("got %d of %d bytes and error %v, and the connection closes: %v", n, size, err, resp.Close)
			}
		})
	}
}

// A Transport without ExpectContinueTimeout sends the body at once, and would lose the refusal to a reset.
func TestRefusedUploadIsDiscardedDespiteExpect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := servePipes(t, false, newGate(t, "another", nil).Handler(&store{}))
		conn, in := s.raw("Expect: 100-continue\r\nContent-Length: 1000000\r\n\r\n")
		resp, err := http.ReadResponse(in, nil)
		if err != nil || resp.StatusCode != http.StatusBadRequest {
			t.Fatalf("got %v and error %v, want the refusal without 100 Continue", resp, err)
		}
		if n, err := conn.Write(make([]byte, 1_000_000)); err != nil {
			t.Errorf("the server hung up after %d bytes: %v", n, err)
		}
	})
}

// hijacking serves the first request by passing its connection to use.
func hijacking(t *testing.T, use func(net.Conn, *bufio.ReadWriter)) http.Handler {
	return newGate(t, "x", nil).Handler(first(func(w http.ResponseWriter, _ *http.Request) {
		conn, buffered, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		use(conn, buffered)
	}))
}

func TestHijackingHandlerKeepsItsTurnUntilItReturns(t *testing.T) {
	const cleanUp = 3 * time.Second
	for ending, wait := range map[string]time.Duration{"is silent": grace + cleanUp, "hangs up": cleanUp} {
		t.Run("the client "+ending, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lines := make(chan string, 2)
				s := servePipes(t, false, hijacking(t, func(conn net.Conn, in *bufio.ReadWriter) {
					for scanner := bufio.NewScanner(in); scanner.Scan(); {
						lines <- scanner.Text()
					}
					_ = conn.Close() // as another goroutine might, while the handler still applies a message
					time.Sleep(cleanUp)
				}))
				conn, _ := s.raw("\r\n")
				time.Sleep(time.Hour)
				fmt.Fprintln(conn, "in time")
				if ending == "hangs up" {
					_ = conn.Close()
				}
				s.wantServedAfter(fence.Claim{Token: 34}, wait)
				if _, err := fmt.Fprintln(conn, "late"); err == nil || len(lines) != 1 {
					t.Errorf("the handler got %d lines, and the late one was sent with error %v", len(lines), err)
				}
			})
		})
	}
}

func TestHijackedConnectionEndsWithItsHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kept := make(chan net.Conn, 1)
		s := servePipes(t, false, hijacking(t, func(conn net.Conn, _ *bufio.ReadWriter) { kept <- conn }))
		s.raw("\r\n")
		conn := <-kept
		s.wantServedAfter(fence.Claim{Token: 34}, 0)
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("a read after the handler had returned got %v, want a closed connection", err)
		}
	})
}
