package ui

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/nodetext"
)

// newLogger returns a logger for the command's events and the library's records.
func (c *Console) newLogger(w io.Writer) *slog.Logger {
	if c.JSON {
		return slog.New(slog.NewJSONHandler(jsonEscaper{w}, &slog.HandlerOptions{Level: c.level(), ReplaceAttr: c.jsonAttr}))
	}
	return slog.New(&textHandler{w: w, level: c.level(), errorText: c.attrText})
}

// attrText returns the text of an error that is the value of an attribute.
func (c *Console) attrText(err error) string {
	textOf := ShortText
	if c.JSON {
		textOf = FullText
	} else if c.level() == slog.LevelDebug {
		textOf = error.Error
	}
	return Render(c.Commands, textOf(err), err)
}

// jsonAttr gives the fields the names and units that docs/json.md promises.
func (c *Console) jsonAttr(groups []string, a slog.Attr) slog.Attr {
	switch {
	case len(groups) == 0 && a.Key == slog.MessageKey:
		a.Key = "event"
		a.Value = slog.StringValue(nodetext.Event(a.Value.String()))
	case len(groups) == 0 && a.Key == "err": // as the library calls it
		a.Key = "error"
	case len(groups) == 0 && a.Key == slog.LevelKey:
		a.Value = slog.StringValue(strings.ToLower(a.Value.String()))
	case a.Value.Kind() == slog.KindDuration:
		return slog.Int64(a.Key+"_ms", a.Value.Duration().Milliseconds())
	}
	if err, ok := a.Value.Any().(error); ok {
		a.Value = slog.StringValue(c.attrText(err))
	}
	return a
}

// textHandler writes lines for people: "redlock: waiting (name=x owner=y)".
type textHandler struct {
	w         io.Writer // must be safe for concurrent use, as a statusWriter is
	level     slog.Level
	errorText func(error) string
	attrs     []string
	group     string
}

func (h *textHandler) Enabled(_ context.Context, l slog.Level) bool { return l >= h.level }

func (h *textHandler) Handle(_ context.Context, r slog.Record) error {
	fields := slices.Clip(h.attrs)
	for a := range r.Attrs {
		fields = append(fields, h.field(a))
	}
	line := "redlock: " + Escape(strings.TrimPrefix(r.Message, "redlock: "))
	if len(fields) > 0 {
		line += " (" + strings.Join(fields, " ") + ")"
	}
	_, err := io.WriteString(h.w, line+"\n")
	return err
}

func (h *textHandler) field(a slog.Attr) string {
	v := a.Value.Resolve()
	if v.Kind() == slog.KindDuration {
		v = slog.StringValue(v.Duration().Round(time.Millisecond).String())
	} else if v.Kind() == slog.KindTime {
		v = slog.StringValue(TimeText(v.Time()))
	}
	s := v.String()
	if err, ok := v.Any().(error); ok {
		s = h.errorText(err)
	}
	if s == "" || strings.ContainsAny(s, ` "()=`) || Escape(s) != s {
		s = fmt.Sprintf("%q", s)
	}
	return h.group + a.Key + "=" + s
}

func (h *textHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	c := *h
	c.attrs = slices.Clip(h.attrs)
	for _, a := range attrs {
		c.attrs = append(c.attrs, h.field(a))
	}
	return &c
}

func (h *textHandler) WithGroup(name string) slog.Handler {
	c := *h
	c.group += name + "."
	return &c
}

// eventHandler writes the library's records as JSON events, whose names and fields do not depend on the number of nodes.
type eventHandler struct{ *bufferingHandler }

func (h eventHandler) Handle(ctx context.Context, r slog.Record) error {
	return h.bufferingHandler.Handle(ctx, nodetext.Original(ctx, r))
}

// bufferingHandler buffers the library's log records until release is called. They describe problems with nodes, so
// they are redundant if the command then fails with an error about those nodes.
type bufferingHandler struct {
	slog.Handler
	// words points to Console.words, which is set before the library logs anything.
	words *nodetext.Words

	mu       sync.Mutex // guards the fields below
	held     []slog.Record
	released bool
	// quarantineShown is set while other output reports the quarantine.
	quarantineShown bool
}

func (r *bufferingHandler) Handle(ctx context.Context, rec slog.Record) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	undeclared := isAboutNode(rec, redlock.ErrUndeclared)
	switch {
	case r.released && undeclared:
		rec.Message = r.words.Log(nodetext.LogQuarantined) // the library logs advice, which varies
	case undeclared:
		return nil // OnWait or the error gives the same advice, with the user's flags
	case r.quarantineShown && isAboutQuarantine(rec):
		return nil
	}
	if !r.released {
		r.held = append(r.held, rec.Clone())
		return nil
	}
	return r.Handler.Handle(ctx, rec)
}

// isAboutNode reports whether rec is about a node, and has an error that matches reason.
func isAboutNode(rec slog.Record, reason error) bool {
	var hasNode, matches bool
	for a := range rec.Attrs {
		err, _ := a.Value.Any().(error)
		hasNode = hasNode || a.Key == "node" || a.Key == "server"
		matches = matches || errors.Is(err, reason)
	}
	return hasNode && matches
}

// isAboutQuarantine reports whether rec says that a node is in quarantine.
func isAboutQuarantine(rec slog.Record) bool {
	return nodetext.IsRestart(rec.Message) || isAboutNode(rec, redlock.ErrQuarantined)
}

// release writes the buffered records, and stops buffering.
func (r *bufferingHandler) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.released = true
	for _, rec := range r.held {
		_ = r.Handler.Handle(context.Background(), rec) // as package slog does
	}
	r.held = nil
}

// setQuarantineShown sets whether records about a quarantine are dropped, including those that are buffered.
func (r *bufferingHandler) setQuarantineShown(shown bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.quarantineShown = shown
	if shown {
		r.held = slices.DeleteFunc(r.held, isAboutQuarantine)
	}
}

// discard drops the buffered records.
func (r *bufferingHandler) discard() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.held = nil
}
