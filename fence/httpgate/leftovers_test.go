package httpgate_test

import (
	"fmt"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"

	"example.com/redlock/fence"
	"example.com/redlock/fence/httpgate"
)

func TestMemoryKeepsOnlyTheName(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	const names, query = 200, 100_000
	var m httpgate.Memory
	before := heap()
	for i := range names {
		name, _, _ := strings.Cut(fmt.Sprint(i, "?", strings.Repeat("q", query)), "?")
		leave, err := m.Enter(t.Context(), name, fence.Claim{Token: 1})
		if err != nil {
			t.Fatal(err)
		}
		leave()
	}
	if each := (heap() - before) / names; each > query/10 {
		t.Errorf("each name takes %d bytes, want far less than its request's %d", each, query)
	}
	runtime.KeepAlive(&m)
}

func TestUploadedFilesAreRemoved(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	h := newGate(t, "x", nil).Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if err := r.ParseMultipartForm(0); err != nil || len(r.MultipartForm.File) != 1 {
			t.Errorf("got error %v, want a form with one file", err)
		}
	}))
	const form = "--b\r\nContent-Disposition: form-data; name=f; filename=f\r\n\r\napples\r\n--b--\r\n"
	client := httpgate.Open(&http.Client{Transport: local{h}}, "x", 5)
	if _, err := client.Post("http://stock.example/", "multipart/form-data; boundary=b", strings.NewReader(form)); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
		t.Errorf("got %v and error %v, want no temporary file", left, err)
	}
}
