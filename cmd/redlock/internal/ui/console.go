// Package ui writes the command's standard error, and words errors and locks for people.
package ui

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
)

// Console is the command's standard error. All that is written there goes through it, so that it
// stays in order and a reader that has stopped blocks nobody.
type Console struct {
	// JSON, Quiet and Verbose are the flags --json, -q and -v. They do not change after Start.
	JSON    bool
	Quiet   bool
	Verbose bool

	stderr io.Writer
	// term is the value of TERM.
	term string
	// said is the only writer of stderr.
	said *speaker
	// advised is the advice that was written last.
	advised string

	// Start sets these.
	log     *slog.Logger
	reports *nodeReports
}

// NewConsole returns a Console that writes to stderr. term is the value of TERM.
func NewConsole(stderr io.Writer, term string) *Console {
	return &Console{stderr: stderr, term: term, said: &speaker{w: stderr}}
}

// Start returns the logger of the command's events. Call it once the flags are parsed. Before
// that, only Write, Flush, Fail and Advise work.
func (c *Console) Start() *slog.Logger {
	c.log = newLogger(c.said, c.JSON, c.level())
	c.reports = &nodeReports{Handler: c.log.Handler(), passing: c.JSON || c.Verbose}
	return c.log
}

// LibraryLogger returns the logger for the library. Without --json or -v its records are held back
// until ShowLibraryLog: if the command fails before that, its error says the same in fewer words.
func (c *Console) LibraryLogger() *slog.Logger { return slog.New(c.reports) }

// ShowLibraryLog writes the records that were held back, and later ones at once.
func (c *Console) ShowLibraryLog() { c.reports.pass() }

// Write queues whole lines. It neither blocks nor fails.
func (c *Console) Write(lines []byte) (int, error) { return c.said.Write(lines) }

// Flush waits until all that was queued is written.
func (c *Console) Flush() { <-c.said.silence() }

// FlushWithin is Flush with a timeout.
func (c *Console) FlushWithin(timeout time.Duration) { c.said.settle(timeout) }

// ClearStatus removes the status line that OnWait shows.
func (c *Console) ClearStatus() { c.said.show("") }

// level is how much is said. By default what stands in the way and what went
// wrong, for programs every event; with -v all; with -q only what went wrong, to
// which a lock that is held does not belong.
func (c *Console) level() slog.Level {
	switch {
	case c.Quiet:
		return slog.LevelError
	case c.Verbose:
		return slog.LevelDebug
	case c.JSON:
		return slog.LevelInfo
	}
	return slog.LevelWarn
}

// Fail says why the command failed.
func (c *Console) Fail(err error) {
	if coded, ok := errors.AsType[exit.Error](err); ok && coded.Err == nil {
		return
	}
	level := slog.LevelError
	if errors.Is(err, redlock.ErrHeld) {
		level = slog.LevelWarn
	}
	log := newLogger(c.said, c.JSON, c.level())
	if c.JSON {
		attrs := []any{"error", c.text(err), "code", exit.Code(err)}
		if kept, ok := errors.AsType[*redlock.KeptError](err); ok {
			attrs = append(attrs, "kept_until", TimeText(kept.Until))
		}
		log.Log(context.Background(), level, "error", attrs...)
		return
	}
	log.Log(context.Background(), level, c.text(err))
}

// text is what is said of err.
func (c *Console) text(err error) string {
	word := BriefText
	if c.JSON || c.Verbose {
		word = FullText
	}
	text := mask(err, word(err)) // first: half of a URL would not be recognised
	if repeatsInput(err) {
		return elide(text)
	}
	return text
}

// Advise says what to do, once.
func (c *Console) Advise(text string) {
	if text != "" && text != c.advised {
		c.advised = text
		_, _ = io.WriteString(c.said, Escape(text)+"\n")
	}
}
