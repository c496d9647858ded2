package ui

import (
	"fmt"
	"time"
)

// CommandEnded says why a name is refused although nobody works under it.
const CommandEnded = "its command has ended"

// KeptText says for whom a name is kept, and until when.
func KeptText(owner string, until time.Time) string {
	return fmt.Sprintf("%s for %q: %s", KeptUntil(until), owner, CommandEnded)
}

// KeptUntil says until when a name is kept. It rounds up, so that the name is free at that time.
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
