//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"example.com/redlock/internal/testkit/await"
)

// codeBlocks returns the blocks of one language that a page has between a heading and the next one.
func codeBlocks(t *testing.T, page, heading, language string) (blocks []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", page))
	must(t, err)
	before, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	if strings.HasSuffix(before, "##") { // a subsection also ends at the next subsection
		section, _, _ = strings.Cut(section, "\n### ")
	}
	section = regexp.MustCompile(`(?s)<!--.*?-->`).ReplaceAllString(section, "")
	for _, match := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, match[1])
	}
	if blocks == nil {
		t.Fatalf("%s has no %s block under %q", page, language, heading)
	}
	return blocks
}

// exchange is a command in a page, and the output that the page shows for it.
type exchange struct{ command, output string }

// transcript parses the console blocks under a heading.
func transcript(t *testing.T, page, heading string) (exchanges []exchange) {
	t.Helper()
	text := "\n" + strings.Join(codeBlocks(t, page, heading, "console"), "")
	for _, part := range strings.Split(text, "\n$ ")[1:] {
		command, output, _ := strings.Cut(part, "\n")
		exchanges = append(exchanges, exchange{command, output})
	}
	return exchanges
}

// variableParts matches what differs between two runs of the same command.
var variableParts = map[string]*regexp.Regexp{
	"OWNER":   regexp.MustCompile(`[\w.-]+@[\w.-]+:\d+`),
	"TOKEN":   regexp.MustCompile(`\b\d{16}\b`),
	"TIME":    regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:+Z-]+`),
	"SECONDS": regexp.MustCompile(`\b[\d.]+ ?s\b`),
	"JOB":     regexp.MustCompile(`\[1\] \d+`),
}

// withPlaceholders replaces the variable parts of output, so that the rest can be compared exactly.
func withPlaceholders(output string) string {
	for placeholder, part := range variableParts {
		output = part.ReplaceAllString(output, placeholder)
	}
	return strings.TrimSpace(output)
}

// readerTerminal is the interactive shell of a reader who follows a page.
type readerTerminal struct {
	*console
	local *strings.Replacer // adapts the page to the test, for example the server's address
}

func newReaderTerminal(t *testing.T, local *strings.Replacer, env ...string) readerTerminal {
	t.Helper()
	path := "PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH")
	cmd := command(t, append([]string{path, "HISTFILE=", "REDLOCK_NODES=", "REDLOCK_NODE_TIMEOUT=2"}, env...))
	cmd.Dir = t.TempDir() // the reader has no configuration file
	cmd.Path = "/bin/bash"
	cmd.Args = []string{"bash", "--norc", "--noprofile", "--noediting", "-i"}
	term := readerTerminal{newConsole(t, cmd), local}
	term.finish("")
	term.play(exchange{command: "stty cols 400"}) // at 80 columns, a status line with a long host name is cut off
	return term
}

// play runs each command to its end, and checks its output.
func (r readerTerminal) play(exchanges ...exchange) {
	r.t.Helper()
	for _, e := range exchanges {
		r.enter(e.command)
		r.finish(e.output)
	}
}

// leaveRunning is play for a transcript whose last command does not end by itself.
func (r readerTerminal) leaveRunning(exchanges []exchange) {
	r.t.Helper()
	last := len(exchanges) - 1
	r.play(exchanges[:last]...)
	r.enter(exchanges[last].command)
	want := withPlaceholders(r.local.Replace(exchanges[last].output))
	await.True(r.t, patience, fmt.Sprintf("the terminal shows %q", want), func() bool {
		return withPlaceholders(onScreen(r.seen.String()[r.from:])) == want
	})
}

func (r readerTerminal) enter(command string) {
	r.t.Helper()
	command = r.local.Replace(command)
	r.send(command + "\n")
	r.expect(command + "\r\n")
}

// finish waits for the prompt, and checks what the last command has left on the screen.
func (r readerTerminal) finish(want string) {
	r.t.Helper()
	const prompt = "ready> "
	from := r.from
	r.expect(prompt)
	wantShown(r.t, onScreen(r.seen.String()[from:r.from-len(prompt)]), r.local.Replace(want))
}

// onScreen removes the status lines that have been erased from a terminal's output.
func onScreen(output string) string {
	return regexp.MustCompile(`.*\r\x1b\[K|\r`).ReplaceAllString(output, "")
}

func wantShown(t *testing.T, got, shown string) {
	t.Helper()
	if withPlaceholders(got) != withPlaceholders(shown) {
		t.Errorf("the output is\n%s\nbut the page shows\n%s", got, shown)
	}
}
