package main

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/crontab"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/job"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/etcd"
	"example.com/redlock/every"
	"example.com/redlock/internal/shared/periodic"
)

// periodFlags are the flags of run for a job that runs once for each period.
type periodFlags struct {
	schedule    string
	every       everyValue
	retryFailed bool
}

// everyValue is the value of --every.
type everyValue struct {
	config.Seconds
	text string
}

// Set implements pflag.Value.
func (v *everyValue) Set(text string) error {
	v.text = text
	if days, err := strconv.ParseUint(strings.TrimSuffix(text, "d"), 10, 16); err == nil && days > 0 && strings.HasSuffix(text, "d") {
		v.Seconds = config.Seconds(time.Duration(days) * periodic.Day) // checkPeriod has better advice than to write hours
		return nil
	}
	return v.Seconds.Set(text)
}

func (f *periodFlags) bind(flags *pflag.FlagSet) {
	flags.StringVar(&f.schedule, "schedule", "",
		"crontab `expression`, such as 'CRON_TZ=UTC 0 3 * * *' or 'CRON_TZ=UTC @daily': run once per period; "+
			"with six fields, the first is seconds")
	flags.Var(&f.every, "every", "run once per period of this length, such as 5m; at least 1s, and below 24h")
	flags.BoolVar(&f.retryFailed, "retry-failed", false,
		"count a period as done only if the command succeeds; with -w, wait for a run in progress and take over if it fails")
}

// periodFlag returns the flag that makes the job periodic, or "".
func periodFlag(given func(flag string) bool) string {
	switch {
	case given("schedule"):
		return "--schedule"
	case given("every"):
		return "--every"
	}
	return ""
}

// checkPeriod checks the flags that are combined with --schedule or --every.
func (f *runFlags) checkPeriod(given func(flag string) bool) error {
	flag, length := periodFlag(given), time.Duration(f.period.every.Seconds)
	switch {
	case flag == "" && f.period.retryFailed:
		return exit.Usagef("--retry-failed needs --every or --schedule")
	case flag == "":
		return nil
	case given("schedule") && given("every"):
		return exit.Usagef("--schedule and --every contradict each other")
	case given("every") && length < every.MinPeriod:
		return exit.Usagef("--every %v is too short: use at least %v", length, every.MinPeriod)
	case length >= periodic.Day:
		return exit.Usagef("--every %s", periodic.TooLong(length, "--schedule"))
	case f.wait > 0 && !f.period.retryFailed:
		return exit.Usagef("%s and -w contradict each other without --retry-failed: a host that waits could never take over", flag)
	case f.shared:
		return exit.Usagef("%s and -s contradict each other", flag)
	case given("min-hold"):
		return exit.Usagef("%s and --min-hold contradict each other: the period decides the minimum hold", flag)
	case given("if-held") && f.ifHeld == "fail":
		return exit.Usagef("%s and --if-held fail contradict each other: a host that skips exits with 0", flag)
	}
	return nil
}

// addTo returns p with the period, if there is one.
func (f *periodFlags) addTo(p job.Plan, given func(flag string) bool, c config.Config) (job.Plan, error) {
	p.Period.RetryFailed = f.retryFailed
	switch {
	case given("every"):
		p.Period.Schedule = every.Interval(f.every.Seconds)
	case given("schedule"):
		schedule, err := crontab.Parse(f.schedule)
		if err != nil {
			return p, exit.Usagef("--schedule: %v", err)
		}
		p.Period.Schedule = schedule
	default:
		return p, nil
	}
	current, err := every.PeriodAt(p.Period.Schedule, time.Now())
	if err == nil && !given("ttl") && c.TTL == 0 {
		shortenTTL(&p, current.Next.Sub(current.Tick), given("grace"), c.Store())
	}
	return p, err
}

// shortenTTL fits the default TTL to the period, as far as --grace and the store allow.
func shortenTTL(p *job.Plan, period time.Duration, graceGiven bool, kind store.Kind) {
	ttl := every.TTLLimit(period, p.Acquire.Wait)
	if graceGiven {
		ttl = max(ttl, 3*p.Grace)
	}
	if kind == store.Etcd {
		ttl = max(ttl, etcd.MinTTL)
	}
	p.Acquire.TTL = min(p.Acquire.TTL, ttl.Round(time.Millisecond))
	if !graceGiven {
		p.Grace = defaultGrace(p.Acquire.TTL)
	}
}

// warnOfMissingUnit warns of --every 5, which probably means minutes or hours. cron cannot start a job more
// often than once a minute.
func (f *periodFlags) warnOfMissingUnit(log *slog.Logger) {
	if n, err := strconv.ParseFloat(f.every.text, 64); err == nil && n < 60 {
		log.Warn("ambiguous period", "because", fmt.Sprintf("--every %[1]v means seconds: write %[1]vs or another unit, or use --schedule for a day or more", n))
	}
}

// reportStart says why a periodic job was not started, if that is what err means, and returns the error for the
// exit code. Only a skip exits with 0, whatever -E and --if-held say.
func (f *runFlags) reportStart(a *app, err error) error {
	name := a.args[0]
	if skip, ok := errors.AsType[*every.SkipError](err); ok {
		a.console.Skipped(skip, a.console.Commands.Break(name))
		a.log.Info("skipped", "name", name)
		return nil
	}
	if errors.Is(err, every.ErrDataLost) {
		err = fmt.Errorf("%q was not started: %w; to run the job anyway, repeat this command with --retry-failed", name, every.ErrDataLost)
		return exit.Error{Code: exit.CodeUnavailable, Err: err}
	}
	if !exit.IsHeld(err) {
		return err
	}
	code := cmp.Or(f.conflictCode, exit.CodeHeld)
	if overdue, ok := errors.AsType[*every.OverdueError](err); ok {
		a.console.Overdue(overdue, a.console.Commands.Break(name))
	} else if errors.Is(err, every.ErrUnfinished) {
		reservation, reserved := errors.AsType[periodic.ReservedError](err)
		if reserved {
			err = reservation.Unfinished
		}
		a.console.Unfinished(name, err, reserved, a.console.Commands.Break(name))
	} else {
		return exit.Error{Code: code, Err: err}
	}
	if a.console.JSON { // the last event of a failure is always "error"
		return exit.Error{Code: code, Err: err}
	}
	return exit.Error{Code: code}
}
