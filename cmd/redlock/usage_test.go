//go:build linux

package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// listsFlag reports whether help has an entry for the flag, rather than a mention in a sentence.
func listsFlag(help, name string) bool {
	return regexp.MustCompile(`(?m)^  (-\w,|   ) --` + name + ` `).MatchString(help)
}

func TestHelpGroupsCommandsWithRunFirst(t *testing.T) {
	t.Parallel()
	help := run(t, "--help").stdout
	if !strings.Contains(help, "[flags]\n\nRun a command under a lock:\n  run ") {
		t.Errorf("run is not the first command:\n%s", help)
	}
	for _, cmd := range new(app).rootCommand().Commands() {
		if n := strings.Count(help, "\n  "+cmd.Name()+" "); n != 1 {
			t.Errorf("%s is listed %d times, want once:\n%s", cmd.Name(), n, help)
		}
	}
}

func TestHelpGivesUsageAndExamplesBeforeTheDescription(t *testing.T) {
	t.Parallel()
	for _, cmd := range new(app).rootCommand().Commands() {
		cmd.InitDefaultHelpFlag() // adds "[flags]" to the usage
		want := cmd.Short + "\n\nUsage:\n  " + cmd.UseLine() + "\n\nExamples:\n" + cmd.Example + "\n\n" + cmd.Long
		for _, args := range [][]string{{"help", cmd.Name()}, {cmd.Name(), "--help"}} {
			r := run(t, args...)
			r.mustSucceed(t)
			if !strings.HasPrefix(r.stdout, want) {
				t.Errorf("redlock %s prints:\n%s\nwant it to begin with:\n%s", strings.Join(args, " "), r.stdout, want)
			}
		}
	}
}

func TestHelpListsAllButConnectionFlags(t *testing.T) {
	t.Parallel()
	a := new(app)
	root := a.rootCommand()
	for _, cmd := range append(root.Commands(), root) {
		help := run(t, append(strings.Fields(cmd.CommandPath())[1:], "--help")...).stdout
		want := map[string]bool{"json": true}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { want[f.Name] = !f.Hidden })
		for _, f := range a.nodeFlags {
			want[f.Name] = cmd.Name() == "up" && f.Name == "nodes"
		}
		for name, listed := range want {
			if listsFlag(help, name) != listed {
				t.Errorf("%s: --%s is listed: %v, want %v", cmd.Name(), name, !listed, listed)
			}
		}
		if !strings.Contains(help, "'redlock help connection'") {
			t.Errorf("%s does not point to the connection flags:\n%s", cmd.Name(), help)
		}
		for line := range strings.SplitSeq(help, "\n") {
			if len(line) > helpWidth {
				t.Errorf("%s: line is wider than %d columns: %s", cmd.Name(), helpWidth, line)
			}
		}
	}
}

func TestConnectionFlagsCanBeFound(t *testing.T) {
	t.Parallel()
	a := new(app)
	a.rootCommand()
	topic := run(t, "help", "connection")
	topic.mustSucceed(t)
	completions := run(t, "__complete", "run", "--").stdout
	for _, f := range a.nodeFlags {
		if !listsFlag(topic.stdout, f.Name) {
			t.Errorf("the help topic does not list --%s", f.Name)
		}
		if !strings.Contains(completions, "--"+f.Name+"\t") {
			t.Errorf("--%s is not completed", f.Name)
		}
		if f.Hidden {
			t.Errorf("--%s is hidden, so the manual pages would omit it", f.Name)
		}
	}
	if topics := run(t, "__complete", "help", "").stdout; !strings.Contains(topics, "connection\n") {
		t.Errorf("the help topic is not completed:\n%s", topics)
	}
}

// wantInHelp checks that the help on a topic contains text, however its lines are wrapped.
func wantInHelp(t *testing.T, topic, text string) {
	t.Helper()
	help := run(t, "help", topic).stdout
	if !strings.Contains(strings.Join(strings.Fields(help), " "), text) {
		t.Errorf("the help on %s lacks %q:\n%s", topic, text, help)
	}
}

func TestHelpSaysThatNonblockMayWait(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"run", "acquire"} {
		wantInHelp(t, topic, "still waits in a quarantine or an outage, unlike -w 0.1")
	}
}
