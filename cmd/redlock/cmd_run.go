package main

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/job"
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

const runHelp = `Acquire the lock NAME, run COMMAND, and release the lock when the command exits. If another
client holds the lock, wait for it. This needs Unix; on Windows, see 'redlock help acquire'.

The lock is held as a lease, which expires after --ttl unless it is renewed. redlock renews
the lease while the command runs. If the lease cannot be renewed in time, redlock stops the
command and all its subprocesses before another client can acquire the lock. It sends TERM
first, and KILL after --grace. The command receives its fencing token, a number that
increases with each new holder, in REDLOCK_FENCE.

If the command leaves background jobs running, redlock keeps the lock until they have exited
too, unless you pass -o. It does not wait for a daemon that has its own session, such as
ssh's control master, unless you pass --wait-all.

COMMAND runs without a shell. Your own shell interprets && || ; and |, so use -c to run
several commands under the lock:

  redlock run NAME a && b       # b runs without the lock
  redlock run NAME -c 'a && b'  # both run under the lock, in $SHELL or /bin/sh

Also use -c for '| tee log' if the command asks for confirmation, because some tools skip
their prompts when redlock is part of a pipeline.

Use --schedule when cron starts the same job on several hosts, and begin the schedule with
your scheduler's time zone, as in CRON_TZ=Europe/Berlin or CRON_TZ=Local. Use --every if your
scheduler has an interval below a day instead. One host runs the job in each period. The
others exit silently with 0 once they have seen that run succeed or renew its lease. They exit
with 75 if it has failed or was killed, or if a run from an earlier period still holds the
lock. They exit with 69 if Redis may have lost its data in this period.

--schedule and --every do not work with -s, --slots, --min-hold, --if-held fail,
--plain-keys or ZooKeeper. Both limit the default TTL to half the period (less with -w), as
far as --grace and the store allow.

With --slots N, up to N commands run at once. Each receives its slot number, starting at 0,
in REDLOCK_SLOT. A slot is a separate lock, such as NAME#0, and REDLOCK_FENCE is that lock's
token.

The servers enforce --min-hold even if redlock is killed, and 'redlock break' ends it early.
With --plain-keys, with --shared, or after the first week, the minimum hold depends on this
process staying alive. redlock waits for the hold to end even if a signal stops the command,
and a second signal ends that wait. After Ctrl-C it waits only if the hold depends on it.

Flags go before NAME, which can be up to 512 bytes long (500 with --slots, --schedule or
--every). A duration is a number of seconds, such as 30 or 0.5, or has units up to hours,
such as 1m30s or 24h.

See docs/command.md for signals, and for the processes that redlock cannot stop.

redlock exits with the command's exit code, or with one of these:

`

func (a *app) runCommand() *cobra.Command {
	var f runFlags
	cmd := &cobra.Command{
		Use:        "run [flags] NAME [--] COMMAND [ARG...]",
		SuggestFor: []string{"exec"},
		Short:      "Run a command while holding a lock",
		Long:       runHelp + exit.Help(),
		Example: `  redlock run nightly -- pg_dump -f /backup/db.sql db
  redlock run -w 30s deploy -- ./deploy.sh                # give up after 30 seconds
  redlock run --slots 3 import -- ./import.sh             # at most three at a time
  redlock run --schedule 'CRON_TZ=Europe/Berlin 0 3 * * *' report -- ./report`,
		Args: checkJobArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			err := a.withJob(cmd, &f, func(j *job.Job, ctx context.Context) error {
				f.period.warnOfMissingUnit(a.log)
				return j.Run(ctx)
			})
			if periodFlag(cmd.Flags().Changed) != "" {
				return f.reportStart(a, err)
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
	flags.BoolVarP(&f.leaveBackground, "close", "o", false,
		"release the lock when the command exits, and let its background jobs continue; not with --wait-all or --kill-mode mixed")
	flags.BoolP("no-fork", "F", false, "") // flock's flag changes nothing, because redlock must stay to renew the lease
	flags.Lookup("no-fork").Hidden = true
	flags.IntVar(&f.slots, "slots", 0, "let up to `N` commands run at once, 1 to 256; not with -s or --min-hold (default no slots)")
	f.period.bind(flags)
	flags.Var(&f.maxHold, "max-hold", "stop the command after this long and exit with 124 (default no limit)")
	flags.Var(&f.minHold, "min-hold",
		"keep the lock for at least this long, even if the command exits earlier; at most --max-hold; not on ZooKeeper (default none)")
	flags.BoolVar(&f.signalMain, "signal-main", false, "forward HUP, USR1 and USR2 only to the command, not to its workers")
	flags.StringVar(&f.ifHeld, "if-held", "fail",
		"`action` when -n or -w gives up on a held lock: fail, or skip to exit with 0; skip cannot be used with -E")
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

// checkSlots checks --slots, and the flags that conflict with it.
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
