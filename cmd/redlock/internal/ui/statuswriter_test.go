package ui

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
)

func TestAStatusWriterKeepsTheOrder(t *testing.T) {
	var written, want bytes.Buffer
	s := &statusWriter{w: &written}
	for i := range 100 {
		fmt.Fprintf(s, "line %d\n", i)
		fmt.Fprintf(&want, "line %d\n", i)
	}
	<-s.flushed()
	if written.String() != want.String() {
		t.Errorf("wrote %q, want %q", written.String(), want.String())
	}
}

// Without a reader, Write still returns, and the queue is bounded.
func TestAStatusWriterDoesNotWaitForItsReader(t *testing.T) {
	r, w := io.Pipe()
	s := &statusWriter{w: w}
	line := bytes.Repeat([]byte("x"), 1000)
	_, _ = s.Write(line)
	await.True(t, 20*time.Second, "the goroutine hangs with the first", func() bool { return s.queuedBytes() == 0 })
	for range 2 * maxQueued / len(line) {
		if _, err := s.Write(line); err != nil {
			t.Fatal(err)
		}
	}
	s.flushWithin(time.Millisecond)
	if n := s.queuedBytes(); n > maxQueued || n < maxQueued/2 {
		t.Errorf("%d bytes are queued, want %d to %d", n, maxQueued/2, maxQueued)
	}
	r.Close()
	<-s.flushed()
}

// queuedBytes returns how many bytes wait to be written.
func (s *statusWriter) queuedBytes() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.queued)
}

// A status stands on a line of its own, below the text.
func TestAStatusIsWrittenOver(t *testing.T) {
	var written bytes.Buffer
	s := &statusWriter{w: &written}
	for _, say := range []func(){
		func() { s.setStatus("1 ahead") },
		func() { s.setStatus("é ahead") },
		func() { fmt.Fprintln(s, "said") },
		func() { s.setStatus("") },
		func() { fmt.Fprintln(s, "end") },
	} {
		say()
		<-s.flushed()
	}
	want := "1 ahead" + eraseLine + "é ahead" + eraseLine + "said\né ahead" + eraseLine + "end\n"
	if written.String() != want {
		t.Errorf("%q, want %q", written.String(), want)
	}
}

func TestClip(t *testing.T) {
	for _, c := range []struct {
		text    string
		columns int
		want    string
	}{
		{"waiting", 80, "waiting"}, {"waiting", 8, "waiting"}, {"waiting", 7, "waitin"}, {"等等等", 6, "等等"}, {"waiting", 1, ""},
	} {
		if got := clip(c.text, c.columns); got != c.want {
			t.Errorf("clip(%q, %d) = %q, want %q", c.text, c.columns, got, c.want)
		}
	}
}
