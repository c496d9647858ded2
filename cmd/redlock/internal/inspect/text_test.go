package inspect

import (
	"slices"
	"strconv"
	"testing"

	"example.com/redlock"
)

func TestReaderNamesAccountForEveryReader(t *testing.T) {
	st := redlock.Status{Readers: 5, ReaderOwners: []string{"ann\x1b[2J", ""}}
	want := []string{`"ann\x1b[2J"`, "unknown", "and 3 more"}
	if got := ReaderNames(st, strconv.Quote); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
