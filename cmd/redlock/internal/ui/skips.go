package ui

import (
	"fmt"
	"log/slog"
	"strings"
	"time"

	"example.com/redlock/every"
	"example.com/redlock/internal/shared/cmdline"
)

// Skipped tells a person at a terminal who has used the period, because a silent exit would look as if
// the job had run. Anywhere else a skip is routine, and cron would mail the line. howToBreak
// ends with the command that frees the period.
func (c *Console) Skipped(e *every.SkipError, howToBreak string) {
	if c.JSON || !isTerminal(c.stderr) {
		return
	}
	state, remedy := "has already used this period", "free the period"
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

// OffSchedule says that a job was skipped although the scheduler may have started it for another period. The
// schedule, which names no time zone, was read in zone. A negative off is how early the period was used,
// and a positive one how late this start came.
func (c *Console) OffSchedule(name, schedule, zone string, off time.Duration) {
	when := fmt.Sprintf("%v after", off.Round(time.Second))
	if off < 0 {
		when = fmt.Sprintf("because it ran %v before", -off.Round(time.Second))
	}
	text := fmt.Sprintf("%s was skipped %s its scheduled time, assuming the time zone %s; %s", Printable(name), when, zone, howToNameZone(schedule))
	c.warnEvenIfQuiet(text, "off schedule", "name", name, "zone", zone, "off", off)
}

// UnknownZone says that a schedule was read in UTC, because tz, the value of TZ, could not be loaded.
func (c *Console) UnknownZone(name, schedule, tz string) {
	text := fmt.Sprintf("TZ=%s is not the name of a time zone, so the schedule is read in UTC; %s", Printable(tz), howToNameZone(schedule))
	c.warnEvenIfQuiet(text, "unknown zone", "name", name, "tz", tz)
}

// howToNameZone shows a placeholder, because a real zone that is copied by mistake would only end the warnings.
func howToNameZone(schedule string) string {
	return "name your scheduler's zone with --schedule " + cmdline.ShellWord("CRON_TZ=Area/City "+strings.Join(strings.Fields(schedule), " "))
}

// warnEvenIfQuiet writes text, or with --json the event. It is for runs that may be lost: -q is common in
// crontabs, and the exit code does not show the loss.
func (c *Console) warnEvenIfQuiet(text, event string, attrs ...any) {
	log := newLogger(c.writer, c.JSON, slog.LevelWarn)
	if c.JSON {
		log.Warn(event, attrs...)
	} else {
		log.Warn(text)
	}
}

// Overdue says that a run from an earlier period still holds or reserves the lock. It does so even with -q, because
// the exit code may be 0. howToBreak ends with the command that ends a reservation.
func (c *Console) Overdue(e *every.OverdueError, howToBreak string) {
	remedy := "The schedule may have changed, or another job may use the same name. To end the reservation, " + howToBreak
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
