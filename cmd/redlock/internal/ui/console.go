// Package ui writes the command's standard error, and formats errors and lock states for people.
//
//	console.go       the Console: how much is written, and the error at the end
//	log.go           events as lines of text or as JSON
//	events.go        the names of events in JSON
//	statuswriter.go  writes without blocking, and keeps a status line on a terminal
//	columns_unix.go  the terminal and its width; columns_other.go for other systems
//	wait.go          what a waiting command says
//	skips.go         what a periodic job says when it does not start, or may miss runs
//	errors.go        the short and the full text of an error
//	suggestions.go   writes the commands that the library suggests with the user's settings
//	quorum.go        the short text of an error with the votes of nodes
//	slots.go         the errors of a semaphore
//	faults.go        groups the errors of nodes by their text
//	words.go         phrases and times that several subcommands print
//	escape.go        makes input safe for a terminal and for JSON
package ui

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/nodetext"
)

// Console is the command's standard error. All output goes through it, so that messages stay in order and a stalled
// reader cannot block the program.
type Console struct {
	// JSON, Quiet and Verbose are the flags --json, -q and -v. They do not change after Start.
	JSON    bool
	Quiet   bool
	Verbose bool
	// Commands has the settings with which suggested commands are printed. Set it before the nodes are opened.
	Commands cmdline.Writer

	stderr io.Writer
	// term is the value of TERM.
	term string
	// writer is the only writer to stderr.
	writer *statusWriter
	// lastAdvice is the advice that was written last.
	lastAdvice string
	// lastOutage is the last error of the only server that a wait has logged, after withoutNumbers. Fail does not
	// repeat it.
	lastOutage string

	// words is the vocabulary of the lines for people.
	words nodetext.Words

	// Start sets these.
	log        *slog.Logger
	libraryLog *bufferingHandler
}

// NewConsole returns a Console that writes to stderr. term is the value of TERM.
func NewConsole(stderr io.Writer, term string) *Console {
	return &Console{stderr: stderr, term: term, writer: &statusWriter{w: stderr}}
}

// Start returns the logger of the command's events. Call it once the flags are parsed. Before
// that, only Write, Flush, Fail and Advise work.
func (c *Console) Start() *slog.Logger {
	c.log = c.newLogger(c.writer)
	c.libraryLog = &bufferingHandler{Handler: c.log.Handler(), words: &c.words, released: c.JSON || c.Verbose}
	return c.log
}

// UseWords sets the vocabulary for the nodes. Call it before they are opened.
func (c *Console) UseWords(w nodetext.Words) {
	if !c.JSON {
		c.words = w
	}
}

// LibraryLogger returns the logger for the library. Without --json or -v its records are buffered until
// ShowLibraryLog: if the command fails before that, its error says the same in fewer words.
func (c *Console) LibraryLogger() *slog.Logger {
	if c.JSON {
		return slog.New(eventHandler{c.libraryLog})
	}
	return slog.New(c.libraryLog)
}

// NodeLogger returns the logger for the command's own records about a node. It words them as the library does.
func (c *Console) NodeLogger() *slog.Logger { return c.words.Logger(c.log) }

// ShowLibraryLog writes the buffered records, and stops buffering.
func (c *Console) ShowLibraryLog() {
	c.libraryLog.release()
	c.libraryLog.setQuarantineShown(false)
}

// ShowLogWithoutQuarantine is ShowLibraryLog for a caller that reports the only server's quarantine itself. The
// library's records about that are left out until ShowLibraryLog, except with -v.
func (c *Console) ShowLogWithoutQuarantine() {
	c.libraryLog.setQuarantineShown(!c.Verbose)
	c.libraryLog.release()
}

// Write queues whole lines. It neither blocks nor fails.
func (c *Console) Write(lines []byte) (int, error) { return c.writer.Write(lines) }

// Flush waits until all that was queued is written.
func (c *Console) Flush() { <-c.writer.flushed() }

// FlushWithin is Flush with a timeout.
func (c *Console) FlushWithin(timeout time.Duration) { c.writer.flushWithin(timeout) }

// ClearStatus removes the status line that OnWait shows.
func (c *Console) ClearStatus() { c.writer.setStatus("") }

// level returns the lowest level that is written. The default shows waits and failures, --json adds every event, and
// -v adds debug records. -q shows only failures, and a held lock is not a failure.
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

// Fail writes why the command failed.
func (c *Console) Fail(err error) {
	if coded, ok := errors.AsType[exit.Error](err); ok && coded.Err == nil {
		return
	}
	level := slog.LevelError
	if errors.Is(err, redlock.ErrHeld) {
		level = slog.LevelWarn
	}
	log := c.newLogger(c.writer) // a bad flag fails before Start
	if c.JSON {
		attrs := []any{"error", c.errorText(err), "code", exit.Code(err)}
		if kept, ok := errors.AsType[*redlock.KeptError](err); ok {
			attrs = append(attrs, "kept_until", TimeText(kept.Until))
		}
		log.Log(context.Background(), level, "error", attrs...)
		return
	}
	text := c.errorText(err)
	if withoutNumbers(text) == c.lastOutage {
		text = "gave up waiting"
	}
	log.Log(context.Background(), level, text)
}

// errorText returns the text of err for this Console, without passwords.
func (c *Console) errorText(err error) string {
	textOf := ShortText
	if c.JSON || c.Verbose {
		textOf = FullText
	}
	text := maskPasswords(err, Render(c.Commands, textOf(err), err)) // before elide: half of a URL would not be recognised
	if repeatsInput(err) {
		return elide(text)
	}
	return text
}

// Advise writes lines of advice, unless they are empty or repeat the last advice.
func (c *Console) Advise(lines ...string) {
	if text := strings.Join(lists.Map(lines, Escape), "\n"); text != "" && text != c.lastAdvice {
		c.lastAdvice = text
		_, _ = io.WriteString(c.writer, text+"\n")
	}
}
