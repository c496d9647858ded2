//go:build linux

package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/crontab"
	"example.com/redlock/every"
	"example.com/redlock/internal/testutil/testaid"
)

// explainsASkipInATerminal checks that the store names the holder, both during its run and afterwards.
func (s testStore) explainsASkipInATerminal(t *testing.T) {
	term := newReaderTerminal(t, strings.NewReplacer(), s.env()...)
	const name = "nightly"
	again := func(flags string) string {
		return fmt.Sprintf("redlock run '%s' %s %s echo ran", yearly(), flags, name)
	}
	skipped := "redlock: " + name + ` was skipped, because "ann" `
	howToBreak := "run: redlock break --nodes " + s.url + " --namespace " + s.namespace + " "
	if s.cluster != "" {
		howToBreak += "--cluster " + s.cluster + " "
	}
	first, _ := s.hold(t, yearly(), "--ttl", sessionTTL, "--retry-failed", name)
	term.play(exchange{again(""), skipped + "is running it in this period; to stop that run and free the period, " + howToBreak + name})
	first.Signal(syscall.SIGTERM)
	first.WantExit(143)
	term.play(
		exchange{again("--owner ann"), "ran"},
		exchange{again(""), skipped + "has already run it in this period; to free the period, " + howToBreak + name},
		exchange{again("-q"), ""},
		exchange{again("") + " 2>&1 | cat", ""},
		exchange{"redlock break " + name + " >/dev/null", ""},
		exchange{again(""), "ran"},
	)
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
	host(yearly(), "--owner=ann").want(t, 0, "ran\n")
	host(yearly()).check(t, 0, onStdout.is(""), onStderr.is(""))
	says := regexp.MustCompile(`^redlock: \S+ is overdue and was not started: "ann" reserved the lock in an earlier period, until \S+\n` +
		`The schedule may have changed.* run: redlock break .*--namespace ` + s.namespace + " .*" + regexp.QuoteMeta(name) + "\n$")
	for flags, code := range map[string]int{"--every=1s": 75, "--every=1s|-E9": 9, "--every=1s|--if-held=skip": 75, "--schedule=* * * * * *": 75} {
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

// reportsARunThatDidNotFinish starts a job again after a failure and after a kill, as Kubernetes does.
func (s testStore) reportsARunThatDidNotFinish(t *testing.T) {
	redlock := func(args ...string) result { return runEnv(t, s.env(), args...) }
	redlock("run", yearly(), "--owner=ann", "failed", "false").want(t, 1, "")
	killed, _ := s.hold(t, yearly(), "--ttl", sessionTTL, "killed")
	killed.Signal(syscall.SIGKILL) // the first retry comes before the lease has expired
	for _, name := range []string{"killed", "failed"} {
		says := regexp.MustCompile(`^redlock: "` + name + `": this period's run did not finish: it was started by "ann", .*\nTo free the period, .* run: redlock break .*\n$`)
		for flags, code := range map[string]int{"-q": 75, "--retry-failed": 75, "--if-held=skip": 75, "-E9": 9} {
			redlock("run", yearly(), flags, name, "echo", "ran").check(t, code, onStdout.is(""), onStderr.matches(says))
		}
		redlock("run", yearly(), "--json", name, "true").check(t, 75, onStderr.has(`"event":"unfinished"`))
		redlock("status", name).mustSucceed(t, onStdout.has("this period's run did not finish"))
		redlock("status", "--json", name).mustSucceed(t, onStdout.has(`"unfinished":true`))
		onlyRow := regexp.MustCompile(`^NAME .*\n` + name + ` .*run did not finish\n$`)
		awaitByCommand(t, "list shows the failure", func() bool { return onlyRow.MatchString(redlock("list", name).stdout) })

		redlock("break", name).mustSucceed(t)
		redlock("run", yearly(), name, "echo", "ran").want(t, 0, "ran\n")
		redlock("run", yearly(), name, "false").check(t, 0, onStderr.is(""))
		redlock("status", name).mustSucceed(t, onStdout.has("this period's run has succeeded"))
	}
}

func TestARunThatDidNotFinishIsReported(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"redis", "postgres", "etcd"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			newStore(t, kind).reportsARunThatDidNotFinish(t)
		})
	}
}

// etcd rounds the remaining time up, and shows an expired lease until it has revoked it. Neither is a renewal.
func TestADeadRunOnEtcdIsNeverTakenForAlive(t *testing.T) {
	testaid.Nightly(t, "sixty leases of 3 s must expire while their retries watch")
	t.Parallel()
	lk, o := newStore(t, "etcd").open(t), &every.Options{TTL: 3 * time.Second}
	schedule, err := crontab.Parse(farSchedule())
	must(t, err)
	var retries sync.WaitGroup
	for i := range 60 {
		name := fmt.Sprint("job", i)
		run, err := every.StartSchedule(t.Context(), lk, name, schedule, o)
		must(t, err)
		_, err = run.Lease.Handle() // the lease is left to expire
		must(t, err)
		retries.Go(func() {
			if _, err := every.StartSchedule(t.Context(), lk, name, schedule, o); !errors.Is(err, every.ErrUnfinished) {
				t.Errorf("%s: got %v, want ErrUnfinished", name, err)
			}
		})
	}
	retries.Wait()
}
