package ui

import (
	"bytes"
	"io"
	"sync"
	"time"
	"unicode/utf8"
)

// statusWriter writes to standard error, in order, from a goroutine of its own. Its reader may have
// stopped reading, and that must not delay stopping a command. On a terminal it also shows a status:
// a last line that each later status or line of text replaces.
type statusWriter struct {
	w io.Writer

	mu sync.Mutex // guards the fields below
	// queued is the text that waits to be written.
	queued []byte
	// status is the status to show.
	status string
	// shown is the status that is on the terminal.
	shown string
	// idle is nil unless the writing goroutine is running. The goroutine closes it when everything is written.
	idle chan struct{}
}

// eraseLine clears the line of the cursor. That includes text typed after the status, such as the ^C
// that a terminal echoes.
const eraseLine = "\r\x1b[K"

// maxQueued limits the queue, and is enough for days of output. Further text is dropped, because the reader has
// evidently stopped.
const maxQueued = 1 << 20

// Write queues whole lines.
func (s *statusWriter) Write(lines []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queued)+len(lines) <= maxQueued {
		s.queued = append(s.queued, lines...)
		s.startWriting()
	}
	return len(lines), nil
}

// setStatus replaces the status. An empty one removes it.
func (s *statusWriter) setStatus(status string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status = status
	s.startWriting()
}

// startWriting starts the goroutine, unless it runs. s.mu must be held.
func (s *statusWriter) startWriting() {
	if s.idle == nil {
		s.idle = make(chan struct{})
		go s.writeAll()
	}
}

func (s *statusWriter) writeAll() {
	for {
		text := s.next()
		if text == nil {
			return
		}
		_, _ = s.w.Write(text) // there is nowhere else to say that it failed
	}
}

// next returns the bytes to write next. If there are none, it marks s as idle and returns nil.
func (s *statusWriter) next() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queued) == 0 && s.status == s.shown {
		close(s.idle)
		s.idle = nil
		return nil
	}
	var text bytes.Buffer
	if s.shown != "" {
		text.WriteString(eraseLine)
	}
	text.Write(s.queued)
	text.WriteString(s.status)
	s.queued = nil
	s.shown = s.status
	return text.Bytes()
}

// flushWithin waits until all is written, or for the timeout.
func (s *statusWriter) flushWithin(timeout time.Duration) {
	select {
	case <-s.flushed():
	case <-time.After(timeout):
	}
}

// flushed returns a channel that is closed once all is written.
func (s *statusWriter) flushed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle != nil {
		return s.idle
	}
	done := make(chan struct{})
	close(done)
	return done
}

// width returns how many columns of a terminal text takes, or a few more: letters that are not Latin
// may take two.
func width(text string) int {
	columns := 0
	for _, r := range text {
		columns += min(utf8.RuneLen(r), 2)
	}
	return columns
}

// clip shortens text to fewer columns than the terminal has. A full line could not be erased.
func clip(text string, columns int) string {
	for width(text) >= columns {
		_, size := utf8.DecodeLastRuneInString(text)
		text = text[:len(text)-size]
	}
	return text
}
