package history

import (
	"testing"
	"time"
)

func newRecorder(t *testing.T, dir string) *Recorder {
	t.Helper()
	r, err := NewRecorder(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	return r
}

func TestReadMergesWhatProcessesHaveLeft(t *testing.T) {
	dir := t.TempDir()
	alive, killed := newRecorder(t, dir), newRecorder(t, dir)
	alive.Record(Event{At: 3, Text: "two\nlines"})
	killed.Record(Event{At: 2})
	alive.Record(Event{At: 1})
	if _, err := killed.file.WriteString(`{"at":4,"ki`); err != nil {
		t.Fatal(err)
	}
	h, err := Read(dir)
	if err != nil || len(h) != 3 {
		t.Fatalf("Read returned %v, %v; want three events", h, err)
	}
	for i, e := range h {
		if e.At != time.Duration(i+1) {
			t.Errorf("out of order: %v", h)
		}
	}
}

func TestADamagedHistoryIsAnError(t *testing.T) {
	dir := t.TempDir()
	r := newRecorder(t, dir)
	if _, err := r.file.WriteString("{\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(dir); err == nil {
		t.Error("a broken line was passed over")
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	r.Record(Event{})
	if r.Err() == nil {
		t.Error("an event was lost without an error")
	}
}
