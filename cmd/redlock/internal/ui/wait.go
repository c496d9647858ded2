package ui

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"example.com/redlock"
)

// liftTakes is how long it may take to end a quarantine that is over, before that is worth a line.
const liftTakes = time.Second

// OnWait returns an OnWait that says what is in the way: in the foreground of a terminal
// a status that changes, elsewhere a line for each thing.
func (c *Console) OnWait(name string, declareAdvice func() string) func(redlock.Wait) {
	var said *waitKind // last
	began := time.Now()
	return func(w redlock.Wait) {
		kind := kindOf(w)
		if kind.quarantined && w.Remaining == 0 && time.Since(began) < liftTakes {
			return // its time has passed since the last job, and cron would mail the line
		}
		switch {
		case kind.undeclared:
			c.reports.forget() // they say the same of each node
		case kind.held, kind.quarantined:
			// These may take long; what is known of the nodes would be old by then.
			c.reports.pass()
		}
		if columns := c.statusColumns(); columns > 0 {
			c.said.show(clip("redlock: "+Escape(waitText(name, w)), columns))
		} else {
			c.said.show("") // what was shown before the job went into the background
			if said == nil || *said != kind {
				said = &kind
				c.logWait(name, w)
			}
		}
		if kind.undeclared && !c.JSON {
			c.Advise(declareAdvice())
		}
	}
}

// logWait says in a line what is in the way. With -q a holder is nobody's business, but a
// quarantine is: something went wrong, and the wait may be long.
func (c *Console) logWait(name string, w redlock.Wait) {
	level := slog.LevelWarn
	if c.Quiet && kindOf(w).quarantined {
		level = slog.LevelError
	}
	if c.JSON {
		c.log.Log(context.Background(), level, "waiting", waitAttrs(name, w)...)
		return
	}
	c.log.Log(context.Background(), level, "waiting: "+c.text(w.Err))
}

// waitKind tells one thing that is in the way from another. The text of an error would
// not: it differs each time, by how long nodes took.
type waitKind struct {
	held, quarantined, undeclared bool
	owner                         string
	readers, kept                 bool
}

func kindOf(w redlock.Wait) waitKind {
	return waitKind{
		held: errors.Is(w.Err, redlock.ErrHeld), quarantined: errors.Is(w.Err, redlock.ErrQuarantined),
		undeclared: errors.Is(w.Err, redlock.ErrUndeclared), owner: w.Owner, readers: w.Readers > 0, kept: w.Kept,
	}
}

// waitAttrs says for the log what is in the way.
func waitAttrs(name string, w redlock.Wait) []any {
	attrs := []any{"name", name}
	switch held := errors.Is(w.Err, redlock.ErrHeld); {
	case held && w.Readers > 0:
		attrs = append(attrs, "readers", w.Readers)
	case held && w.Owner != "":
		attrs = append(attrs, "owner", w.Owner)
	case held:
	case w.Err != nil:
		attrs = append(attrs, "error", w.Err)
	}
	if w.Remaining > 0 {
		attrs = append(attrs, "remaining", w.Remaining)
	}
	if w.Kept {
		attrs = append(attrs, "kept_until", TimeText(FromNow(w.Remaining)))
	}
	return attrs
}

// statusColumns is how wide a status may be, 0 where none is shown: for programs, with
// -v, which says each thing, with -q, on a terminal that cannot erase it, and where it would
// be written into what somebody else types.
func (c *Console) statusColumns() int {
	if c.JSON || c.Verbose || c.Quiet || c.term == "dumb" {
		return 0
	}
	return foregroundColumns(c.stderr)
}

// waitText says in a line what is in the way.
func waitText(name string, w redlock.Wait) string {
	text := "waiting for " + name
	if w.Position > 0 {
		text += fmt.Sprintf(", %d ahead", w.Position)
	}
	held, left := errors.Is(w.Err, redlock.ErrHeld), w.Remaining.Round(time.Second)
	switch {
	case w.Kept:
		text += ", " + KeptUntil(FromNow(w.Remaining)) + ": " + CommandEnded
	case held:
		text += ", held by " + HolderName(cmp.Or(w.Owner, "somebody"), w.Readers)
		if w.Remaining > 0 {
			text += fmt.Sprintf(", TTL %v", left) // short: the line is clipped
		}
	}
	switch {
	case len(w.Quarantined) > 0:
		text += ", in quarantine: " + strings.Join(w.Quarantined, " ")
	case !held && w.Err != nil:
		text += ": " + BriefText(w.Err)
	}
	if !held && w.Remaining > 0 {
		text += fmt.Sprintf(", %v left", left)
	}
	return text
}
