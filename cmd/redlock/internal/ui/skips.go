package ui

import (
	"fmt"
	"time"

	"example.com/redlock/every"
	"example.com/redlock/internal/shared/cmdline"
)

// Skipped tells a person at a terminal who has used the period, because a silent exit would look as if
// the job had run. Anywhere else a skip is routine, and cron would mail the line. howToBreak
// is the command that frees the period.
func (c *Console) Skipped(e *every.SkipError, howToBreak *cmdline.Suggestion) {
	if c.JSON || !isTerminal(c.stderr) {
		return
	}
	state, remedy := "has already run it in this period", "free the period"
	if e.KeptUntil.IsZero() {
		state, remedy = "is running it in this period", "stop that run and free the period"
	}
	c.log.Warn(fmt.Sprintf("%s was skipped, because %s %s; to %s, %s", Printable(e.Name), holderText(e.Owner), state, remedy, howToBreak))
}

// holderText quotes the label of a lock's holder, which may have none.
func holderText(owner string) string {
	if owner == "" {
		return "another client"
	}
	return fmt.Sprintf("%q", owner)
}

// Unfinished says that this period's run has failed, which err describes. howToBreak is the command that
// frees the period, in case that is still reserved.
func (c *Console) Unfinished(name string, err error, reserved bool, howToBreak *cmdline.Suggestion) {
	var remedy string
	if reserved {
		remedy = "To free the period, so that the job can run again, " + howToBreak.String()
	}
	if c.JSON {
		c.log.Error("unfinished", "name", name, "remedy", remedy)
		return
	}
	c.log.Error(FullText(err))
	c.Advise(remedy)
}

// Overdue says that a run from an earlier period still holds or reserves the lock. howToBreak is
// the command that ends a reservation.
func (c *Console) Overdue(e *every.OverdueError, howToBreak *cmdline.Suggestion) {
	remedy := "The schedule may have changed, or another job may use the same name. To end the reservation, " + howToBreak.String()
	switch {
	case c.JSON:
		c.log.Error("overdue", overdueAttrs(e, remedy)...)
	case e.KeptUntil.IsZero(), e.Disputed:
		c.log.Error(FullText(e))
	default: // the text of e has advice for Go programs
		c.log.Error(fmt.Sprintf("%q is overdue and was not started: %s reserved the lock in an earlier period, until %s",
			e.Name, holderText(e.Owner), e.KeptUntil.Format(time.RFC3339)))
		c.Advise(remedy)
	}
}

func overdueAttrs(e *every.OverdueError, remedy string) []any {
	attrs := []any{"name", e.Name, "owner", e.Owner}
	if !e.Since.IsZero() {
		attrs = append(attrs, "since", TimeText(e.Since), "age", e.Age)
	}
	if !e.KeptUntil.IsZero() {
		attrs = append(attrs, "kept_until", TimeText(e.KeptUntil))
	}
	if e.Disputed {
		attrs = append(attrs, "disputed", true)
	} else if !e.KeptUntil.IsZero() {
		attrs = append(attrs, "remedy", remedy)
	}
	return attrs
}
