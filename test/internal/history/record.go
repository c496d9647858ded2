package history

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

const filePattern = "*.jsonl"

// Recorder writes the events of one process to a file of its own. It has no buffer, so an event
// outlasts a process that is killed or stopped after Record. It is safe for concurrent use.
type Recorder struct {
	mu   sync.Mutex // guards what follows
	file *os.File
	err  error // the first
}

// NewRecorder returns a Recorder with a new file in dir.
func NewRecorder(dir string) (*Recorder, error) {
	file, err := os.CreateTemp(dir, filePattern)
	if err != nil {
		return nil, fmt.Errorf("history: %w", err)
	}
	return &Recorder{file: file}, nil
}

// Record writes an event. An At of zero means now. Err reports a failure.
func (r *Recorder) Record(e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e.At = cmp.Or(e.At, Now())
	if r.err == nil {
		r.err = json.NewEncoder(r.file).Encode(e)
	}
}

// Err is not nil if an event was lost. The history proves nothing then.
func (r *Recorder) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// Close closes the file, and also returns Err.
func (r *Recorder) Close() error { return errors.Join(r.Err(), r.file.Close()) }

// Read merges what all Recorders have written to dir so far.
func Read(dir string) (History, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("history: %w", err)
	}
	var h History
	for _, entry := range entries {
		events, err := readFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, fmt.Errorf("history: %s: %w", entry.Name(), err)
		}
		h = append(h, events...)
	}
	slices.SortStableFunc(h, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	return h, nil
}

func readFile(path string) (History, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	// A process may have been killed in the middle of its last line.
	complete := text[:bytes.LastIndexByte(text, '\n')+1]
	var h History
	for line := range bytes.Lines(complete) {
		var e Event
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, err
		}
		h = append(h, e)
	}
	return h, nil
}

// Encode writes the history as JSON, one event a line.
func (h History) Encode(w io.Writer) error {
	encoder := json.NewEncoder(w)
	for _, e := range h {
		if err := encoder.Encode(e); err != nil {
			return err
		}
	}
	return nil
}
