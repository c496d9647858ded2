package ui

import (
	"fmt"
	"time"
)

// CommandEnded explains why a lock under a minimum hold is unavailable although no command is running.
const CommandEnded = "its command has ended"

// KeptText describes the owner and the end of a minimum hold.
func KeptText(owner string, until time.Time) string {
	return fmt.Sprintf("%s for %q: %s", KeptUntil(until), owner, CommandEnded)
}

// KeptUntil describes the end of a minimum hold. It rounds up, so that the lock is free at the time shown.
func KeptUntil(until time.Time) string {
	return "kept until " + until.Add(time.Second-1).Format(time.RFC3339)
}

// FromNow turns a remaining time that the nodes have just reported into a point in time.
func FromNow(remaining time.Duration) time.Time { return time.Now().Add(remaining) }

// HolderName names the holder of a lock: its owner, or the number of its readers.
func HolderName(owner string, readers int) string {
	switch readers {
	case 0:
		return owner
	case 1:
		return "a reader"
	}
	return fmt.Sprintf("%d readers", readers)
}

// TimeText formats t for JSON. It returns "" if t is not known.
func TimeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}
