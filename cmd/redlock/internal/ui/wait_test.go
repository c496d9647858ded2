package ui

import (
	"regexp"
	"testing"
	"time"

	"example.com/redlock"
)

func TestStatusShowsTheEndOfAMinHold(t *testing.T) {
	text := waitText("n", redlock.Wait{Err: redlock.ErrHeld, Kept: true, Remaining: time.Hour})
	m := regexp.MustCompile(`kept until (\S+): its command has ended$`).FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("waitText() = %q, want it to end with \"kept until TIME: its command has ended\"", text)
	}
	if until, err := time.Parse(time.RFC3339, m[1]); err != nil || (time.Until(until)-time.Hour).Abs() > time.Minute {
		t.Errorf("waitText() = %q, want a time that is an hour from now", text)
	}
}
