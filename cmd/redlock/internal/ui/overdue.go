package ui

import "example.com/redlock/every"

// Overdue says that a run from an earlier period is in the way. It does so even with -q, because the
// exit code may be 0.
func (c *Console) Overdue(e *every.OverdueError) {
	if !c.JSON {
		c.log.Error(FullText(e))
		if !e.KeptUntil.IsZero() {
			c.Advise("Each schedule needs its own lock name. If you have changed the schedule, free the lock with 'redlock break'.")
		}
		return
	}
	attrs := []any{"name", e.Name, "owner", e.Owner}
	if !e.Since.IsZero() {
		attrs = append(attrs, "since", TimeText(e.Since), "age", e.Age)
	}
	if !e.KeptUntil.IsZero() {
		attrs = append(attrs, "kept_until", TimeText(e.KeptUntil))
	}
	c.log.Error("overdue", attrs...)
}
