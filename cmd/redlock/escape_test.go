//go:build linux

package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestControlCharactersAreEscaped(t *testing.T) {
	t.Parallel()
	const word = "ev\x1b[31mil\a\u009b"
	name := lockName(t) + word + "\nfake\r"
	socket := "unix://" + filepath.Join(t.TempDir(), word)
	for _, args := range [][]string{
		{"status", name},
		{"break", name},
		{"run", "n", name},
		{"run", "-v", lockName(t) + word, "true"},
		{"status", "--config", name},
		{"status", "--config", writeConfig(t, `"ev\e[31mil": 1`)},
		{"status", "--" + word},
		{"status", "--nodes", socket},
		{"doctor", "--nodes", socket},
	} {
		r := run(t, args...)
		said := r.stdout + r.stderr
		if strings.ContainsAny(said, "\x1b\a\r\u009b") || strings.Contains(said, "\nfake") || !strings.Contains(said, `ev\x1b[31mil`) {
			t.Errorf("%q said %q, want the text with its control characters and newline escaped", args, said)
		}
	}
}

func TestJSONEscapesAllControlCharacters(t *testing.T) {
	t.Parallel()
	run(t, "status", "--json", "a\x7f\u009b").check(t, anyCode, onStdout.has(`"a\u007f\u009b"`))
}
