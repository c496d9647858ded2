package main

import (
	"cmp"
	"context"
	"time"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/job"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// runFlags are the flags of run.
type runFlags struct {
	jobFlags
	period  periodFlags
	slots   int
	maxHold config.Seconds
	minHold config.Seconds
	ifHeld  string
}

func (a *app) runCommand() *cobra.Command {
	var f runFlags
	cmd := &cobra.Command{
		Use:        "run [flags] NAME [--] COMMAND [ARG...]",
		SuggestFor: []string{"exec"},
		Short:      "Take a lock, run a command, release the lock",
		Long: `Takes the lock NAME, runs COMMAND without a shell, renews the lock while it runs, and
releases it. If the lock cannot be kept, the command and all that it has started are
stopped before anybody else can hold it: TERM, then KILL after --grace.
The command finds REDLOCK_FENCE, the fencing token, in its environment.

With --schedule, cron starts the command on many hosts, and one runs it for each tick. The
others print nothing and exit with 0. If a run from an earlier period still has the lock, they
say so and exit with 75. --every takes the length of the period instead: its hosts must start
less than a third of the period apart, and an overdue run exits with 0 unless -E is given.

With --slots N, up to N commands run at once. Each finds its slot, from 0, in REDLOCK_SLOT.
The slot is a lock of its own, such as NAME#0, and REDLOCK_FENCE is the token of that lock.

With --min-hold the nodes keep the name, even if redlock is killed. 'redlock break' frees
it. With --plain-keys, with --shared and after the first week only this process keeps it.

Your shell takes && || ; and | for itself. Commands after them run without the lock:
  redlock run NAME a && b                 # b runs without the lock
  redlock run NAME -c 'a && b'            # both run under it, in $SHELL or /bin/sh

Exit code: the command's, or
` + exit.Help(),
		Example: `  redlock run nightly -- pg_dump -f /backup/db.sql db
  redlock run -w 30 deploy ./deploy.sh
  redlock run --slots 3 import -- ./import.sh
  redlock run --schedule '0 3 * * *' report -- ./report   # from cron, on every host`,
		Args: checkJobArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			err := a.withJob(cmd, &f, func(j *job.Job, ctx context.Context) error {
				f.period.warnOfMissingUnit(a.log)
				return j.Run(ctx)
			})
			if given := cmd.Flags().Changed; periodFlag(given) != "" && exit.IsHeld(err) {
				return f.reportTakenPeriod(a, given, err)
			}
			if f.ifHeld == "skip" && exit.IsHeld(err) {
				a.log.Info("skipped", "name", args[0])
				return nil
			}
			return f.withConflictCode(err)
		},
	}
	f.bind(cmd.Flags())
	return cmd
}

func (f *runFlags) bind(flags *pflag.FlagSet) {
	f.acquireFlags.bind(flags)
	f.bindJob(flags)
	ignoreDescriptorFlags(flags)
	flags.IntVar(&f.slots, "slots", 0, "let up to `N` commands run at once, each in a slot of its own")
	f.period.bind(flags)
	flags.Var(&f.maxHold, "max-hold", "stop the command after this time, exit 124 (default never)")
	flags.Var(&f.minHold, "min-hold", "keep the lock for at least this time, even if the command ends earlier")
	flags.BoolVar(&f.signalMain, "signal-main", false, "pass HUP, USR1 and USR2 to the command alone, not to its workers")
	flags.StringVar(&f.ifHeld, "if-held", "fail", "with -n or -w, if somebody else holds the lock: fail, or skip (exit 0)")
}

// ignoreDescriptorFlags accepts the flags that say which process keeps flock's file descriptor.
// They change nothing, because redlock always holds the lock itself.
func ignoreDescriptorFlags(flags *pflag.FlagSet) {
	for name, shorthand := range map[string]string{"close": "o", "no-fork": "F"} {
		flags.BoolP(name, shorthand, false, "")
		flags.Lookup(name).Hidden = true
	}
}

// plan checks the flags and fills in the defaults.
func (f *runFlags) plan(given func(flag string) bool, c config.Config) (job.Plan, error) {
	p, err := f.jobFlags.plan(given, c)
	p.MaxHold = time.Duration(f.maxHold)
	p.MinHold = time.Duration(f.minHold)
	p.PlainKeys = c.PlainKeys
	p.Slots = f.slots
	if err := cmp.Or(err, f.checkSlots(given), f.checkPeriod(given), f.check(given)); err != nil {
		return p, err
	}
	return f.period.addTo(p, given, c)
}

// check checks the flags that every kind of run has.
func (f *runFlags) check(given func(flag string) bool) error {
	switch {
	case given("max-hold") && f.maxHold == 0:
		return exit.Usagef("--max-hold must be greater than zero")
	case given("max-hold") && f.minHold > f.maxHold:
		return exit.Usagef("--min-hold %v is more than --max-hold %v", &f.minHold, &f.maxHold)
	case f.ifHeld != "fail" && f.ifHeld != "skip":
		return exit.Usagef("--if-held must be fail or skip, not %q", f.ifHeld)
	case f.ifHeld == "skip" && given("conflict-exit-code"):
		return exit.Usagef("-E and --if-held skip contradict each other")
	}
	return nil
}

// checkSlots checks --slots, and the flags beside it.
func (f *runFlags) checkSlots(given func(flag string) bool) error {
	switch {
	case !given("slots"):
		return nil
	case f.shared:
		return exit.Usagef("--slots and -s contradict each other")
	case given("min-hold"):
		return exit.Usagef("--slots and --min-hold contradict each other")
	case periodFlag(given) != "":
		return exit.Usagef("--slots and %s contradict each other", periodFlag(given))
	}
	return checkSlotCount(f.slots)
}
