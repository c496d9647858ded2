package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

// These limits keep the summary within about a screen for each failure.
const (
	maxFailures   = 5
	maxLines      = 16
	maxEntryLines = 4
	maxLineLength = 400
)

var (
	crash = regexp.MustCompile(`(?m)^(panic: |fatal error: |WARNING: DATA RACE)`)
	// entry matches what one call of t.Error or t.Log has printed.
	entry = regexp.MustCompile(`(?m)^ {4,}\S+\.go:\d+: .*\n( {8,}.*\n)*`)
	// verdict matches the lines that only say that something has failed.
	verdict = regexp.MustCompile(`(?m)^ *(--- FAIL|FAIL|PASS|exit status).*\n`)
	// plainWord matches what a shell needs no quotes for.
	plainWord = regexp.MustCompile(`^[\w./=:,-]+$`)
)

func summarise(out io.Writer, failures []failure, flags []string) {
	if len(failures) > maxFailures {
		fmt.Fprintf(out, "\nThese are the first %d of %d failures.\n", maxFailures, len(failures))
		failures = failures[:maxFailures]
	}
	for _, f := range failures {
		fmt.Fprintf(out, "\nFAILED: %s\n", strings.TrimSpace(f.pkg+" "+f.test))
		for _, line := range cause(f.output) {
			fmt.Fprintf(out, "%.*s\n", maxLineLength, line)
		}
		fmt.Fprintf(out, "To repeat it: %s\n", f.command(flags))
	}
}

// cause returns the lines of a failure's output that are most likely to explain it. go test does not tell errors from
// a test's other messages, so it takes the first and the last ones.
func cause(output string) []string {
	if at := crash.FindStringIndex(output); at != nil {
		return firstLines(output[at[0]:], maxLines)
	}
	var lines []string
	for _, text := range entry.FindAllString(output, -1) {
		lines = append(lines, firstLines(text, maxEntryLines)...)
	}
	if lines == nil {
		lines = firstLines(verdict.ReplaceAllString(output, ""), len(output))
	}
	if len(lines) > maxLines {
		lines = slices.Replace(lines, maxLines/2, len(lines)-maxLines/2, "    ...")
	}
	return lines
}

func firstLines(text string, n int) []string {
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
	return lines[:min(n, len(lines))]
}

// command returns the shell command that runs only s, in the repository's root. It selects the whole top-level test,
// because subtests may depend on each other.
func (s source) command(flags []string) string {
	var words []string
	for _, name := range []string{"CI", "NIGHTLY"} {
		if value := os.Getenv(name); value != "" {
			words = append(words, name+"="+quote(value))
		}
	}
	words = append(words, "go", "test", s.pkg)
	if top, _, _ := strings.Cut(s.test, "/"); top != "" {
		flags = slices.DeleteFunc(slices.Clone(flags), func(flag string) bool { return strings.HasPrefix(flag, "-run=") })
		flags = append(flags, "-run=^"+top+"$")
	}
	for _, flag := range flags {
		words = append(words, quote(flag))
	}
	return strings.Join(words, " ")
}

func quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
