//go:build linux

package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/crontab"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/every"
)

// Package crontab tests which skips are suspect, over a year of starts. These tests check what the command says.

// dueAgo returns a daily schedule that names no zone, and was last due about d ago in UTC.
func dueAgo(d time.Duration) string {
	due := time.Now().UTC().Add(-d)
	return fmt.Sprintf("%d %d * * *", due.Minute(), due.Hour())
}

func TestASkipFarFromItsScheduledTimeNamesTheAssumedZone(t *testing.T) {
	t.Parallel()
	name, schedule := lockName(t), dueAgo(5*time.Hour)
	host := func(tz string, flags ...string) result {
		return runEnv(t, []string{"TZ=" + tz}, slices.Concat([]string{"run", "--schedule", schedule}, flags, []string{name, "echo", "ran"})...)
	}
	host("UTC").given("a late start").mustSucceed(t, onStdout.is("ran\n"), onStderr.is(""))
	line := regexp.MustCompile(`^redlock: \S+ was skipped 5h\w+ after its scheduled time, assuming the time zone Etc/UTC; ` +
		`name your scheduler's zone with --schedule 'CRON_TZ=Area/City ` + regexp.QuoteMeta(schedule) + "'\n$")
	for _, flags := range []string{"", "-q", "-E9", "--if-held=skip", "--retry-failed -w 1m"} {
		host("Etc/UTC", strings.Fields(flags)...).check(t, 0, onStdout.is(""), onStderr.matches(line))
	}
	events := regexp.MustCompile(`"level":"warn","event":"off schedule","name":"\S+","zone":"UTC","off_ms":18\d{6}}\n.*"event":"skipped",.*\n$`)
	host("UTC", "--json").check(t, 0, onStderr.matches(events))
	host("UTC", "--schedule", "CRON_TZ=UTC "+schedule).check(t, 0, onStdout.is(""), onStderr.is(""))
}

func TestASkipNearItsScheduledTimeIsSilent(t *testing.T) {
	t.Parallel()
	args := []string{"run", "--schedule", dueAgo(5 * time.Minute), lockName(t), "echo", "ran"}
	wantOneRun(t, []*process{startEnv(t, []string{"TZ=UTC"}, args...), startEnv(t, []string{"TZ=UTC"}, args...)})
}

// With --retry-failed and -w, a host learns of the skip only when the other host's run has ended.
func TestAPunctualHostThatWaitsForHoursSkipsSilently(t *testing.T) {
	t.Parallel()
	schedule, err := crontab.Parse("0 3 * * *")
	must(t, err)
	yesterday, err := every.PeriodAt(schedule, time.Now().AddDate(0, 0, -1))
	must(t, err)
	f := periodFlags{crontab: schedule, started: yesterday.Tick.Add(time.Second), current: yesterday}
	var stderr strings.Builder
	a := &app{console: ui.NewConsole(&stderr, "")}
	a.console.Start()
	f.reportSkip(a, &every.SkipError{Name: "nightly", Since: f.started.Add(time.Hour)}) // a third host has taken over
	a.console.Flush()
	if stderr.Len() > 0 {
		t.Errorf("said %q, want a silent skip", stderr.String())
	}
}

func TestATZThatIsReadAsUTCGetsAWarning(t *testing.T) {
	t.Parallel()
	schedule := "--schedule=" + dueAgo(5*time.Hour)
	for _, c := range []struct{ tz, flags, says string }{
		{"CET-1CEST", schedule, "redlock: TZ=CET-1CEST is not the name of a time zone, so the schedule is read in UTC; name your"},
		{"Europe/Berln", schedule + "|-q", "TZ=Europe/Berln"},
		{"UTC+3", schedule + "|-q|--json", `"tz":"UTC+3"`},
		{"GMT0BST", schedule, "TZ=GMT0BST"},
		{"/no/such/file", schedule, "TZ=/no/such/file"},
		{"CET-1CEST", "--schedule=" + farSchedule(), ""},
		{"CET-1CEST", "--every=24h", ""},
		{"CET-1CEST", "-n", ""},
		{"", schedule, ""},
		{":UTC", schedule, ""},
		{"UTC0", schedule, ""},
		{":/etc/localtime", schedule, ""},
		{"Etc/UTC", schedule, ""},
		{":Europe/Berlin", schedule, ""},
	} {
		r := runEnv(t, []string{"TZ=" + c.tz}, strings.Split("run|"+c.flags+"|"+lockName(t)+"|echo|ran", "|")...)
		if r.code != 0 || r.stdout != "ran\n" || !strings.Contains(r.stderr, c.says) || c.says == "" && r.stderr != "" {
			t.Errorf("TZ=%s: got %+v, want a successful run, and %q on stderr", c.tz, r, c.says)
		}
	}
}

// explainsASkipInATerminal checks that the store names the holder, both during its run and afterwards.
func (s testStore) explainsASkipInATerminal(t *testing.T) {
	term := newReaderTerminal(t, strings.NewReplacer(), s.env()...)
	for name, period := range map[string]string{"scheduled": "--schedule=" + farSchedule(), "fixed": "--every=24h"} {
		again := func(flags string) string { return fmt.Sprintf("redlock run '%s' %s %s echo ran", period, flags, name) }
		skipped := "redlock: " + name + ` was skipped, because "ann" `
		howToBreak := "run: redlock break --nodes " + s.url + " --namespace " + s.namespace + " "
		if s.cluster != "" {
			howToBreak += "--cluster " + s.cluster + " "
		}
		used := skipped + "has already used this period; to free the period, "
		first, _ := s.hold(t, period, name)
		term.play(exchange{again(""), skipped + "is running it in this period; to stop that run and free the period, " + howToBreak + name})
		first.Signal(syscall.SIGTERM)
		first.WantExit(143)
		term.play(
			exchange{again(""), used + howToBreak + name},
			exchange{again("-q"), ""},
			exchange{again("") + " 2>&1 | cat", ""},
			exchange{"redlock break " + name + " >/dev/null", ""},
			exchange{again(""), "ran"},
		)
	}
}

func TestASkipInATerminalSaysWhoUsedThePeriod(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"redis", "postgres", "etcd"} {
		t.Run(kind, func(t *testing.T) { newStore(t, kind).explainsASkipInATerminal(t) })
	}
}

// reportsAnOldReservation follows the recipe "Changing a schedule".
func (s testStore) reportsAnOldReservation(t *testing.T) {
	name := lockName(t)
	host := func(flags ...string) result {
		return runEnv(t, s.env(), slices.Concat([]string{"run", "-q", "--namespace", s.namespace}, flags, []string{name, "echo", "ran"})...)
	}
	host("--every=24h", "--owner=ann").want(t, 0, "ran\n")
	host("--every=24h").check(t, 0, onStdout.is(""), onStderr.is(""))
	says := regexp.MustCompile(`^redlock: \S+ is overdue and was not started: "ann" reserved the lock in an earlier period, until \S+\n` +
		`The schedule may have changed.* run: redlock break .*--namespace ` + s.namespace + " .*" + regexp.QuoteMeta(name) + "\n$")
	for flags, code := range map[string]int{"--every=1s": 75, "--every=1s|-E9": 9, "--every=1s|--if-held=skip": 0, "--schedule=* * * * * *": 75} {
		var r result
		awaitByCommand(t, "the run's period is over", func() bool {
			r = host(strings.Split(flags, "|")...)
			return strings.Contains(r.stderr, "is overdue")
		})
		r.check(t, code, onStdout.is(""), onStderr.matches(says))
	}
	awaitByCommand(t, "the event has the remedy", func() bool { // a busy store may not answer within the period
		return strings.Contains(host("--json", "--every=1s").stderr, `"remedy":"The schedule may have changed`)
	})
	runEnv(t, s.env(), "break", name).mustSucceed(t)
	host("--every=1m").want(t, 0, "ran\n")
}

func TestAnOldReservationIsReportedWithItsRemedy(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"redis", "postgres", "etcd"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			newStore(t, kind).reportsAnOldReservation(t)
		})
	}
}
