package httpgate_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/fence/httpgate"
)

func payload(size int) []byte { return bytes.Repeat([]byte("0123456"), size/7+1)[:size] }

// wantPayload is a handler that checks an upload. For the path /first, it waits for begin.
func wantPayload(t *testing.T, begin <-chan struct{}) http.HandlerFunc {
	return func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/first" {
			<-begin
		}
		if got, err := io.ReadAll(r.Body); err != nil || !bytes.Equal(got, payload(int(r.ContentLength))) {
			t.Errorf("the handler got %d bytes and error %v, want the %d bytes that were sent", len(got), err, r.ContentLength)
		}
	}
}

func wantResult(t *testing.T, result <-chan error, want string) {
	t.Helper()
	select {
	case err := <-result:
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want %q", err, want)
		}
	case <-time.After(time.Hour):
		t.Errorf("the request still waits after an hour, want the error %q", want)
	}
}

// The requests of an HTTP/2 connection share a window of 1 MB, which the waiting ones would fill.
func TestParallelUploadsOfOneHolder(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	for name, c := range map[string]struct{ uploads, size int }{"large": {3, 4 << 20}, "many small": {50, 50_000}} {
		t.Run(name, func(t *testing.T) {
			eachProtocol(t, func(t *testing.T, http2 bool) {
				begin := make(chan struct{})
				client, _, _ := servePipes(t, http2, newGate(t, "x", nil).Handler(wantPayload(t, begin))).holder(fence.Claim{Token: 33})
				results := []<-chan error{send(client, http.MethodPut, "/first", bytes.NewReader(payload(4<<20)))}
				for range c.uploads {
					results = append(results, send(client, http.MethodPut, "/next", bytes.NewReader(payload(c.size))))
				}
				close(begin)
				for _, result := range results {
					wantResult(t, result, "")
				}
			})
		})
	}
	if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
		t.Errorf("got %v and error %v, want no temporary file", left, err)
	}
}

func TestWaitingUploadsHaveLimits(t *testing.T) {
	const unit = 100_000
	for name, c := range map[string]struct {
		fits, refused int
		tmp           string
	}{
		"of a request":           {unit, 3*unit + 1, ""},
		"of the process":         {3 * unit, 2*unit + 1, ""},
		"without temporary file": {1000, unit, "missing"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("TMPDIR", filepath.Join(t.TempDir(), c.tmp))
			synctest.Test(t, func(t *testing.T) {
				gate, begin := newGate(t, "x", nil), make(chan struct{})
				gate.LimitSpools(3*unit, 5*unit)
				client, _, _ := servePipes(t, true, gate.Handler(wantPayload(t, begin))).holder(fence.Claim{Token: 33})
				for range 3 { // each round needs the room that the last one has freed
					admitted := send(client, http.MethodGet, "/first", nil)
					fits := send(client, http.MethodPut, "/next", bytes.NewReader(payload(c.fits)))
					time.Sleep(time.Second)
					wantResult(t, send(client, http.MethodPut, "/next", bytes.NewReader(payload(c.refused))), "503")
					begin <- struct{}{}
					wantResult(t, admitted, "")
					wantResult(t, fits, "")
				}
			})
		})
	}
}

// The client pauses in the middle of its upload, while the gate is reading it.
func TestPausedUploadThatHasWaited(t *testing.T) {
	for name, c := range map[string]struct {
		newer bool
		reads int
		want  string
	}{
		"is served what has arrived": {false, len("half"), ""},
		"can continue":               {false, len("half and the rest"), ""},
		"is refused as stale":        {true, 0, "412"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const text = "half and the rest"
				s := servePipes(t, true, newGate(t, "x", nil).Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					if r.Method == http.MethodGet {
						time.Sleep(time.Second)
						return
					}
					got := make([]byte, c.reads)
					if _, err := io.ReadFull(r.Body, got); err != nil || string(got) != text[:c.reads] {
						t.Errorf("the handler got %q and error %v, want %q", got, err, text[:c.reads])
					}
				})))
				client, _, _ := s.holder(fence.Claim{Token: 33})
				send(client, http.MethodGet, "/", nil)
				rest, sender := io.Pipe()
				defer sender.Close()
				result := send(client, http.MethodPut, "/", io.NopCloser(io.MultiReader(strings.NewReader(text[:4]), rest)))
				if c.newer {
					s.wantServedAfter(fence.Claim{Token: 34}, 2*time.Second)
				}
				time.Sleep(time.Minute)
				if c.reads == len(text) {
					_, _ = io.WriteString(sender, text[4:8])
					_, _ = io.WriteString(sender, text[8:])
				}
				synctest.Wait()
				_ = sender.Close() // the client does not return while it is reading the body
				wantResult(t, result, c.want)
			})
		})
	}
}

func TestErrorOfAWaitingUploadReachesTheHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newGate(t, "x", &httpgate.Options{Store: new(delayedStore)}).Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			got, err := io.ReadAll(r.Body)
			if _, ok := errors.AsType[*http.MaxBytesError](err); !ok || len(got) != 100_000 {
				t.Errorf("the handler got %d bytes and error %v, want 100000 and a MaxBytesError", len(got), err)
			}
		}))
		client, _, _ := servePipes(t, true, http.MaxBytesHandler(h, 100_000)).holder(fence.Claim{Token: 34})
		wantResult(t, send(client, http.MethodPut, "/", bytes.NewReader(payload(200_000))), "")
	})
}
