package httpgate_test

import (
	"bufio"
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
	for name, c := range map[string]struct {
		length int
		closes bool
	}{"paused above the limit": {200_000, true}, "read whole": {500, false}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := servePipes(t, false, newGate(t, "x", nil).Handler(first(func(w http.ResponseWriter, r *http.Request) {
					_, _ = io.ReadAll(http.MaxBytesReader(w, r.Body, 1000))
					http.Error(w, "bad upload", http.StatusBadRequest)
				})))
				conn, in := s.raw(fmt.Sprintf("Content-Length: %d\r\n\r\n%s", c.length, strings.Repeat("x", min(c.length, 2000))))
				_ = conn.SetReadDeadline(time.Now().Add(time.Millisecond))
				if resp, err := http.ReadResponse(in, nil); err != nil || resp.Close != c.closes {
					t.Errorf("got %v and error %v, want a response at once that closes the connection: %v", resp, err, c.closes)
				}
			})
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

func TestHijackedConnectionIsFenced(t *testing.T) {
	const cleanUp = 3 * time.Second
	for name, run := range map[string]func(func()){"in the handler": func(f func()) { f() }, "in a goroutine": func(f func()) { go f() }} {
		for ending, wait := range map[string]time.Duration{"is silent": grace + cleanUp, "hangs up": cleanUp} {
			t.Run(name+", the client "+ending, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					lines := make(chan string, 2)
					s := servePipes(t, false, newGate(t, "x", nil).Handler(first(func(w http.ResponseWriter, _ *http.Request) {
						conn, in, err := http.NewResponseController(w).Hijack()
						if err != nil {
							t.Error(err)
							return
						}
						run(func() {
							defer conn.Close()
							for scanner := bufio.NewScanner(in); scanner.Scan(); {
								lines <- scanner.Text()
							}
							time.Sleep(cleanUp)
						})
					})))
					conn, _ := s.raw("\r\n")
					time.Sleep(time.Hour)
					fmt.Fprintln(conn, "in time")
					if ending == "hangs up" {
						_ = conn.Close()
					}
					s.wantServedAfter(fence.Claim{Token: 34}, wait)
					fmt.Fprintln(conn, "late")
					_ = conn.Close()
					time.Sleep(time.Hour)
					if len(lines) != 1 {
						t.Errorf("the server got %d lines, want only the first", len(lines))
					}
				})
			})
		}
	}
}

func TestPanicAfterHijackLeavesTheGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := servePipes(t, false, newGate(t, "x", nil).Handler(first(func(w http.ResponseWriter, _ *http.Request) {
			_, _, _ = http.NewResponseController(w).Hijack()
			panic(http.ErrAbortHandler)
		})))
		conn, in := s.raw("\r\n")
		synctest.Wait()
		s.wantServedAfter(fence.Claim{Token: 34}, 0)
		_ = conn.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := in.ReadByte(); err != io.EOF {
			t.Errorf("got error %v, want the connection to be closed", err)
		}
	})
}
