package httpgate_test

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/fence/httpgate"
)

func TestHandlerCanRefuse(t *testing.T) {
	want := fence.StaleError{Resource: "x", Claim: fence.Claim{Token: 33}, Seen: fence.Claim{Token: 34, Shared: true}}
	refusing := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { httpgate.Refuse(w, r, &want) })
	var told []int
	gate := newGate(t, "x", &httpgate.Options{OnRefuse: func(_ *http.Request, status int, _ error) { told = append(told, status) }})
	for _, h := range []http.Handler{gate.Handler(refusing), refusing} {
		for _, body := range []string{"", "7"} {
			_, err := call(httpgate.Open(&http.Client{Transport: local{h}}, "x", 33), http.MethodPut, body)
			if got, ok := errors.AsType[*fence.StaleError](err); !ok || *got != want {
				t.Errorf("got error %v, want %v", err, &want)
			}
		}
	}
	if !slices.Equal(told, []int{412, 412}) {
		t.Errorf("OnRefuse got %v, want a 412 for each request that the gate had admitted", told)
	}
}

func TestRefusedTellsTheGateFromTheHandler(t *testing.T) {
	// own answers with a status and the request's headers.
	own := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			maps.Copy(w.Header(), r.Header)
			w.WriteHeader(status)
		}
	}
	failing := func(err error) http.Handler {
		return newGate(t, "x", &httpgate.Options{Store: brokenStore{err}}).Handler(&store{})
	}
	gate := newGate(t, "x", nil)
	for name, c := range map[string]struct {
		handler        http.Handler
		refused, stale bool
	}{
		"the handler's 400":       {gate.Handler(own(400)), false, false},
		"the handler's 412":       {gate.Handler(own(412)), false, false},
		"the handler's 500":       {gate.Handler(own(500)), false, false},
		"a failed Store":          {failing(errors.New("down")), true, false},
		"a Store's bare ErrStale": {failing(fence.ErrStale), true, true},
		"a nil handler":           {gate.Handler(nil), true, false},
		"a nil function":          {gate.Handler(http.HandlerFunc(nil)), true, false},
		"If-Match without a gate": {http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(412) }), false, false},
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if p := recover(); p != nil {
					t.Errorf("panic: %v", p)
				}
			}()
			resp, err := httpgate.Open(&http.Client{Transport: local{c.handler}}, "x", 33).Get("http://stock.example/")
			if err != nil {
				t.Fatal(err)
			}
			if err := httpgate.Refused(resp); (err != nil) != c.refused || errors.Is(err, fence.ErrStale) != c.stale {
				t.Errorf("got %v for %s, want a refusal: %v, as stale: %v", err, resp.Status, c.refused, c.stale)
			}
		})
	}
}

// test/gates shows with nginx why the connection must stay open.
func TestRefusedUploadIsAnsweredAtOnceAndThenDiscardedForTwoSeconds(t *testing.T) {
	for name, keepsSending := range map[string]bool{"frozen": false, "endless": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := servePipes(t, false, newGate(t, "x", nil).Handler(&store{}))
				conn, theirs := net.Pipe()
				defer conn.Close()
				s.conns <- theirs
				began := time.Now()
				fmt.Fprint(conn, "PUT / HTTP/1.1\r\nHost: stock\r\nContent-Length: 1000000000\r\n\r\n")
				in := bufio.NewReader(conn)
				resp, err := http.ReadResponse(in, nil)
				if err != nil {
					t.Fatal(err)
				}
				text, err := io.ReadAll(resp.Body)
				if err != nil || resp.StatusCode != 428 || !strings.Contains(string(text), "needs the headers") || time.Since(began) > 0 {
					t.Errorf("got %s, %q and error %v after %v, want the whole refusal at once", resp.Status, text, err, time.Since(began))
				}
				for keepsSending && time.Since(began) < time.Minute {
					if _, err := conn.Write(make([]byte, 1000)); err != nil {
						break
					}
					time.Sleep(time.Millisecond)
				}
				_, err = in.ReadByte()
				if open := time.Since(began); err != io.EOF || open < 2*time.Second || open > 3*time.Second {
					t.Errorf("got error %v after %v, want the connection to be closed after 2 s", err, open)
				}
			})
		})
	}
}

func TestClientThatAsksBeforeUploadingIsRefusedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := servePipes(t, false, opaque(newGate(t, "x", nil).Handler(&store{})))
		conn, theirs := net.Pipe()
		defer conn.Close()
		s.conns <- theirs
		fmt.Fprint(conn, "PUT / HTTP/1.1\r\nHost: stock\r\nExpect: 100-continue\r\nContent-Length: 1000000\r\n\r\n")
		_ = conn.SetReadDeadline(time.Now().Add(time.Millisecond))
		if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || resp.StatusCode != 428 {
			t.Errorf("got %v and error %v, want status 428", resp, err)
		}
		_ = conn.Close()
		time.Sleep(time.Second) // net/http lingers too
	})
}

type gzipWriter struct {
	http.ResponseWriter
	zipped io.Writer
}

func (w gzipWriter) Write(p []byte) (int, error) { return w.zipped.Write(p) }

func TestRefusalSurvivesCompression(t *testing.T) {
	h := newGate(t, "x", nil).Handler(&store{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		zipped := gzip.NewWriter(w)
		defer zipped.Close()
		h.ServeHTTP(gzipWriter{w, zipped}, r)
	}))
	defer server.Close()
	resp, err := server.Client().Post(server.URL, "text/plain", strings.NewReader("7"))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(text), "needs the headers") {
		t.Errorf("got %q and error %v, want the reason for the refusal", text, err)
	}
}
