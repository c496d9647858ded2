package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/hold"
	"example.com/redlock/cmd/redlock/internal/localnodes"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/cmd/redlock/internal/supervise"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// runFlags are the flags of run.
type runFlags struct {
	acquireFlags
	maxHold    config.Seconds
	minHold    config.Seconds
	grace      config.Seconds
	waitAll    bool
	signalMain bool
	ifHeld     string
	demo       bool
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

With --min-hold the nodes keep the name, even if redlock is killed. 'redlock break' frees
it. With --plain-keys, with --shared and after the first week only this process keeps it.

Your shell takes && || ; and | for itself. Commands after them run without the lock:
  redlock run NAME a && b                 # b runs without the lock
  redlock run NAME -c 'a && b'            # both run under it, in $SHELL or /bin/sh

Exit code: the command's, or
` + exit.Help(),
		Example: `  redlock run nightly -- pg_dump -f /backup/db.sql db
  redlock run -w 30 deploy ./deploy.sh
  redlock run -n --if-held skip --min-hold 1m report -- ./report   # from cron, on every host`,
		Args: func(cmd *cobra.Command, args []string) error {
			return checkRunArgs(args, cmd.ArgsLenAtDash() == 0)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if hasShellLine(args) {
				return a.run(cmd, &f, args[0], shellCommand(args[2], a.env))
			}
			return a.run(cmd, &f, args[0], commandArgs(args))
		},
	}
	f.bind(cmd.Flags())
	return cmd
}

func (f *runFlags) bind(flags *pflag.FlagSet) {
	f.acquireFlags.bind(flags)
	ignoreDescriptorFlags(flags)
	flags.SetInterspersed(false) // what follows NAME belongs to the command
	flags.Var(&f.maxHold, "max-hold", "stop the command after this time, exit 124 (default never)")
	flags.Var(&f.minHold, "min-hold", "keep the lock for at least this time, even if the command ends earlier")
	flags.Var(&f.grace, "grace", "time from TERM to KILL, at most TTL/3 (default TTL/6, at most 5s)")
	flags.BoolVar(&f.waitAll, "wait-all", false, "keep the lock until the background processes of the command have ended, too")
	flags.BoolVar(&f.signalMain, "signal-main", false, "pass HUP, USR1 and USR2 to the command alone, not to its workers")
	flags.StringVar(&f.ifHeld, "if-held", "fail", "with -n or -w, if somebody else holds the lock: fail, or skip (exit 0)")
	flags.BoolVar(&f.demo, "demo", false, "try it without servers, on five nodes inside this process: excludes nobody else")
}

// ignoreDescriptorFlags accepts the flags that say which process keeps flock's file descriptor.
// They change nothing, because redlock always holds the lock itself.
func ignoreDescriptorFlags(flags *pflag.FlagSet) {
	for name, shorthand := range map[string]string{"close": "o", "no-fork": "F"} {
		flags.BoolP(name, shorthand, false, "")
		flags.Lookup(name).Hidden = true
	}
}

// checkRunArgs checks NAME and COMMAND. dashed is true if a -- came before both.
func checkRunArgs(args []string, dashed bool) error {
	if len(args) < 1 || len(commandArgs(args)) < 1 {
		return exit.Usagef("expected NAME and COMMAND ('redlock acquire' takes a lock without a command)")
	}
	if err := refuseURLs(args[:1]); err != nil {
		return err
	}
	if hasShellLine(args) {
		if dashed {
			return exit.Usagef("no NAME before the command: %q was taken for it (for NAME %s LINE, leave out the --)", args[0], args[1])
		}
		if len(args) != 3 {
			return exit.Usagef("%s takes exactly one argument: put the line in quotes", args[1])
		}
		return nil
	}
	looksLikeFlag := args[1] != "--" && strings.HasPrefix(args[1], "-")
	if !looksLikeFlag {
		return nil
	}
	if dashed {
		return exit.Usagef("no NAME before the command: %q was taken for it", args[0])
	}
	// It is more likely a flag of ours than the name of a command.
	return exit.Usagef("flags go before NAME, and a -- before a command such as %q", args[1])
}

// commandArgs returns the command, without the -- that may stand before it.
func commandArgs(args []string) []string {
	if len(args) > 1 && args[1] == "--" {
		return args[2:]
	}
	return args[1:]
}

// hasShellLine reports whether args have the form NAME -c LINE.
func hasShellLine(args []string) bool {
	if len(args) < 2 {
		return false
	}
	return args[1] == "-c" || args[1] == "--command"
}

// shellCommand returns the command that runs line in the shell that flock would choose.
func shellCommand(line string, env []string) []string {
	return []string{cmp.Or(environ.Get(env, "SHELL"), supervise.DefaultShell), "-c", line}
}

// runPlan is a run with checked flags, and with the defaults filled in.
type runPlan struct {
	name       string
	command    []string
	acquire    *redlock.AcquireOptions
	grace      time.Duration
	maxHold    time.Duration // 0: for ever
	minHold    time.Duration
	waitAll    bool
	signalMain bool
}

// minRunTTL leaves room for a renewal before the command has to be stopped.
const minRunTTL = 100 * time.Millisecond

// plan checks the flags and fills in the defaults.
func (f *runFlags) plan(given func(string) bool, c config.Config, name string, command []string) (runPlan, error) {
	o, err := f.options(given, c)
	if err != nil {
		return runPlan{}, err
	}
	p := runPlan{
		name:       name,
		command:    command,
		acquire:    o,
		grace:      min(5*time.Second, o.TTL/6),
		maxHold:    time.Duration(f.maxHold),
		minHold:    time.Duration(f.minHold),
		waitAll:    f.waitAll,
		signalMain: f.signalMain,
	}
	if given("grace") {
		p.grace = time.Duration(f.grace)
	}
	switch {
	case o.TTL < minRunTTL:
		return runPlan{}, exit.Usagef("--ttl %v is too short to renew it in time: at least %v", o.TTL, minRunTTL)
	case p.grace > o.TTL/3:
		// A later renewal would come too late to spare the command.
		return runPlan{}, exit.Usagef("--grace %v is more than a third of the TTL of %v", p.grace, o.TTL)
	case given("max-hold") && f.maxHold == 0:
		return runPlan{}, exit.Usagef("--max-hold must be above zero")
	case given("max-hold") && f.minHold > f.maxHold:
		return runPlan{}, exit.Usagef("--min-hold %v is more than --max-hold %v", p.minHold, p.maxHold)
	case f.ifHeld != "fail" && f.ifHeld != "skip":
		return runPlan{}, exit.Usagef("--if-held is %q, not fail or skip", f.ifHeld)
	case f.ifHeld == "skip" && given("conflict-exit-code"):
		return runPlan{}, exit.Usagef("-E and --if-held skip contradict each other")
	}
	return p, nil
}

// isReload reports whether sig is meant for the command alone. Such a signal ends nothing else.
func (p runPlan) isReload(sig os.Signal) bool {
	return p.signalMain && signals.IsReload(sig)
}

func (a *app) run(cmd *cobra.Command, f *runFlags, name string, command []string) error {
	given := cmd.Flags().Changed
	if f.demo {
		a.configPaths = nil // they are about other nodes
	}
	c, err := a.configure(given)
	if err != nil {
		return err
	}
	p, err := f.plan(given, c, name, command)
	if err != nil {
		return err
	}
	err = a.execute(cmd.Context(), p, c, f.demo)
	if f.ifHeld == "skip" && exit.IsHeld(err) {
		a.log.Info("skipped", "name", name)
		return nil
	}
	return f.withConflictCode(err)
}

// execute acquires the lock, runs the command, and ends the lease.
func (a *app) execute(ctx context.Context, p runPlan, c config.Config, demo bool) error {
	if !supervise.Available {
		return unavailable("run")
	}
	path, err := supervise.FindCommand(p.command[0])
	if err != nil {
		return err // before anybody waits for it
	}
	caught := make(chan os.Signal, 16)
	signals.Notify(caught, signals.Ending...)
	defer signal.Stop(caught)
	signals.SurviveBrokenPipes()

	lk, done, err := a.runLocker(ctx, c, demo)
	if err != nil {
		return err
	}
	defer done()
	p.acquire.MinHold = hold.InStore(p.minHold, p.acquire.Mode, c.PlainKeys, lk.Limits())
	start := time.Now()
	lease, err := a.acquireUntilSignal(ctx, lk, p, caught)
	if err != nil {
		return err
	}
	a.console.ShowLibraryLog()
	g := environ.Grant{
		Name:   p.name,
		Owner:  lease.Owner(),
		Token:  lease.Token(),
		Shared: p.acquire.Mode == redlock.Shared,
		TTL:    p.acquire.TTL,
	}
	a.log.Info("acquired", "name", g.Name, "token", uint64(g.Token), "owner", g.Owner, "ttl", g.TTL, "waited", time.Since(start))
	a.console.FlushWithin(time.Second) // before the command says anything
	return a.runUnder(lk, lease, p, path, g, caught)
}

// acquireUntilSignal waits for the lock. A signal ends the wait, unless it is a reload.
func (a *app) acquireUntilSignal(ctx context.Context, lk *redlock.Locker, p runPlan, caught chan os.Signal) (*redlock.Lease, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		lease *redlock.Lease
		err   error
	}
	results := make(chan result, 1)
	go func() {
		lease, err := a.acquire(ctx, lk, p.name, p.acquire)
		results <- result{lease, err}
	}()
	for {
		select {
		case r := <-results:
			return r.lease, r.err
		case sig := <-caught:
			if p.isReload(sig) {
				continue // a standby has nothing to reload, and keeps its place in line
			}
			cancel()
			r := <-results
			if r.lease != nil {
				hold.Abandon(a.log, r.lease)
			}
			return nil, exit.Signaled(sig.(syscall.Signal))
		}
	}
}

// runUnder runs the command under the lease, and ends the lease.
func (a *app) runUnder(lk *redlock.Locker, lease *redlock.Lease, p runPlan, path string, g environ.Grant, caught chan os.Signal) error {
	acquired := time.Now()
	job := supervise.Job{
		Path:     path,
		Args:     p.command,
		Env:      g.ChildEnv(a.env),
		Lease:    lease,
		Grace:    p.grace,
		WaitAll:  p.waitAll,
		Signals:  caught,
		IsReload: p.isReload,
		Log:      a.log.With("name", p.name),
	}
	if p.maxHold > 0 {
		job.StopAt = acquired.Add(p.maxHold)
	}
	supervisor, err := supervise.Start(job)
	if err != nil {
		hold.Abandon(a.log, lease)
		return err
	}
	defer supervisor.Close()

	h := &hold.Hold{
		Lease:     lease,
		TTL:       p.acquire.TTL,
		MinHold:   p.minHold,
		InStore:   p.acquire.MinHold,
		Until:     acquired.Add(p.minHold),
		Signals:   caught,
		IsReload:  p.isReload,
		Inspector: a.inspector(lk),
		Log:       a.log,
	}
	code, err := supervisor.Wait()
	if err != nil {
		h.Release()
		return err
	}
	a.log.Info("ended", "name", p.name, "code", code)
	if err := h.Finish(); errors.Is(err, redlock.ErrLost) {
		return err // others may have held the name while the command ran
	}
	if code != 0 {
		return exit.Error{Code: code}
	}
	return nil
}

// runLocker returns the Locker to use, and a function that closes it.
func (a *app) runLocker(ctx context.Context, c config.Config, demo bool) (*redlock.Locker, func(), error) {
	if demo {
		return a.demoLocker(ctx, c)
	}
	lk, err := a.open(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	return lk, func() { a.close(lk) }, nil
}

const (
	// demoNodes is how many nodes a demo has.
	demoNodes = 5
	// demoNodeTimeout leaves time to nodes that share a process, and perhaps a processor, with
	// everything else.
	demoNodeTimeout = config.Seconds(time.Second)
)

// demoLocker starts nodes inside this process, and opens them. The function that it returns ends both.
func (a *app) demoLocker(ctx context.Context, c config.Config) (*redlock.Locker, func(), error) {
	nodes, err := localnodes.Start(ctx, localnodes.EngineEmbedded, demoNodes, 0)
	if err != nil {
		return nil, nil, errors.Join(err, nodes.Stop())
	}
	c = c.WithLocalNodes(nodes.URLs)
	if c.NodeTimeout == 0 {
		c.NodeTimeout = demoNodeTimeout
		if c.MaxTTL > 0 {
			c.NodeTimeout = min(c.NodeTimeout, c.MaxTTL/4)
		}
	}
	lk, err := a.openAndDeclare(ctx, c)
	if err != nil {
		return nil, nil, errors.Join(err, nodes.Stop())
	}
	a.log.Warn(fmt.Sprintf("demo: %d nodes inside this process, which exclude nobody else", demoNodes))
	return lk, func() {
		a.close(lk)
		_ = nodes.Stop() // they end with this process anyway
	}, nil
}
