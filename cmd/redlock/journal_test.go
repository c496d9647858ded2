//go:build linux

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// journal is a folder in which commands record that they have begun.
type journal string

// recordStart begins the script of a command. It locks a file for its lock's name, as long as any process of
// the command lives, and records whether that worked. So the kernel finds two that overlap.
const recordStart = `cd "$JOURNAL" && exec 9>"${REDLOCK_KEY##*/}.lock" || exit
	if flock -n 9; then alone=alone; else alone=overlaps; fi
	echo "$REDLOCK_OWNER $REDLOCK_FENCE $alone ${REDLOCK_SLOT-none}" >>entries
`

// entry is what recordStart records.
type entry struct {
	owner string
	token int
	slot  string
}

func (j journal) env() string { return "JOURNAL=" + string(j) }

// entries returns the entries so far. It fails the test if two commands have overlapped, or if the tokens
// of one lock do not grow.
func (j journal) entries(t *testing.T) (all []entry) {
	t.Helper()
	text, _ := os.ReadFile(filepath.Join(string(j), "entries")) // the first command makes it
	for line := range strings.Lines(string(text)) {
		if !strings.HasSuffix(line, "\n") {
			break // it is being written
		}
		words := strings.Fields(line)
		e := entry{owner: words[0], token: number(t, words[1]), slot: words[3]}
		stale := slices.ContainsFunc(all, func(before entry) bool { return before.slot == e.slot && before.token >= e.token })
		if words[2] != "alone" || stale {
			t.Fatalf("%q runs beside another, or its token is not the largest:\n%s", line, text)
		}
		all = append(all, e)
	}
	return all
}
