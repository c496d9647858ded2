package main

import (
	"fmt"
	"time"
)

// commandEnded says why a name is refused although nobody works under it.
const commandEnded = "its command has ended"

// keptText says for whom a name is kept, and until when.
func keptText(owner string, until time.Time) string {
	return fmt.Sprintf("%s for %q: %s", keptUntil(until), owner, commandEnded)
}

// keptUntil rounds up, so that the name is free at the time that it says.
func keptUntil(until time.Time) string {
	return "kept until " + until.Add(time.Second-1).Format(time.RFC3339)
}

// fromNow is when the time is over that the nodes have just told.
func fromNow(remaining time.Duration) time.Time { return time.Now().Add(remaining) }
