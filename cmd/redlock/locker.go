package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/acquire"
	"example.com/redlock/cmd/redlock/internal/advice"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/job"
	"example.com/redlock/cmd/redlock/internal/localnodes"
	"example.com/redlock/cmd/redlock/internal/relogin"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/supervise"
	"example.com/redlock/etcd"
	"example.com/redlock/postgres"
	"example.com/redlock/zookeeper"
)

// withLocker opens the configured nodes and calls fn. A signal ends the context of fn.
func (a *app) withLocker(cmd *cobra.Command, fn func(context.Context, *redlock.Locker, config.Config) error) error {
	c, err := a.configure(cmd.Flags().Changed)
	if err != nil {
		return err
	}
	return a.withLockerFor(cmd.Context(), c, nil, fn)
}

// withLockerFor is withLocker for settings that have been loaded. source may be nil.
func (a *app) withLockerFor(ctx context.Context, c config.Config, source *relogin.Source,
	fn func(context.Context, *redlock.Locker, config.Config) error) error {
	a.reapZombies()
	ctx, stop := signals.Context(ctx)
	defer stop()
	lk, err := a.open(ctx, c, source)
	if err != nil {
		return err
	}
	if err = fn(ctx, lk, c); err != nil {
		err = signals.Cause(ctx, err)
	}
	a.close(lk) // this delivers the library's last records
	if err == nil {
		a.console.ShowLibraryLog()
	}
	return err
}

// reapZombies reaps orphans, as process 1 must do in a container, where a standby or a monitor may run for months.
func (a *app) reapZombies() {
	if a.ownsProcess {
		supervise.ReapChildren()
	}
}

// planner is implemented by the flags of each subcommand that runs a job.
type planner interface {
	plan(given func(flag string) bool, c config.Config) (job.Plan, error)
	isDemo() bool
}

// withJob is withLocker for run and lead. It calls fn with the job of the command line, which
// handles the signals itself.
func (a *app) withJob(cmd *cobra.Command, f planner, fn func(*job.Job, context.Context) error) error {
	if a.demo = f.isDemo(); a.demo {
		a.configPaths, a.untrustedPaths = nil, nil // the files describe real nodes, not the demo's
	}
	c, source, err := a.loader().LoadWithSource(cmd.Flags().Changed)
	if err != nil {
		return err
	}
	j := &job.Job{Name: a.args[0], Args: jobCommand(a.args, a.env), Env: a.env, Log: a.log}
	j.Plan, err = f.plan(cmd.Flags().Changed, c)
	if err != nil {
		return err
	}
	if a.cannotSupervise {
		return fmt.Errorf("%w; %s", unavailable(cmd.Name()), insteadOfJob(c.Store(), f.isDemo()))
	}
	j.Path, err = supervise.FindCommand(j.Args[0])
	if err != nil {
		return err // fail before acquiring the lock
	}
	j.Signals = make(chan os.Signal, job.SignalBuffer)
	if a.ownsProcess {
		signals.Notify(j.Signals, syscall.SIGQUIT) // or Ctrl-\ would print a stack trace in the meantime
		a.keyboard = supervise.WatchKeyboard(len(environ.OuterLeases(a.env)) > 0)
		j.Keyboard = a.keyboard
	}
	signals.Notify(j.Signals, signals.Ending...)
	defer signal.Stop(j.Signals)
	signals.SurviveBrokenPipes()
	a.reapZombies()

	lk, done, err := a.jobLocker(cmd.Context(), c, source, f.isDemo())
	if err != nil {
		return err
	}
	defer done()
	j.Acquirer = a.acquirer(lk)
	return fn(j, cmd.Context())
}

// insteadOfJob says what works on a system that lacks run and lead.
func insteadOfJob(kind store.Kind, demo bool) string {
	const handles = "hold a lock with 'redlock acquire', 'redlock extend' and 'redlock release'"
	switch {
	case demo:
		return "start test nodes with 'redlock up', and " + handles
	case kind.HasHandles():
		return handles + ", or use the Go library"
	}
	return fmt.Sprintf("%s has no handles either, so %s", kind, insteadOfJobsAndHandles)
}

// open opens the nodes of c. source may be nil. An option that the library refuses is a configuration error here.
func (a *app) open(ctx context.Context, c config.Config, source *relogin.Source) (*redlock.Locker, error) {
	if len(c.Nodes) == 0 {
		return nil, a.noNodes()
	}
	a.opened = c
	a.words = a.advisor().Words()
	a.console.UseWords(a.words)
	a.console.Commands = advice.Call{Config: c, Flags: a.nodeFlags, Env: a.env, File: a.configFile, ReaderElsewhere: a.readerElsewhere}.Commands()
	o, err := c.Options(a.console.LibraryLogger())
	if err != nil {
		return nil, err
	}
	lk, err := openURLs(ctx, c.Nodes, o)
	if err == nil && source != nil {
		// Only without an Authenticator does the library refuse a URL that has a user but no password.
		a.close(lk)
		o.Authenticator = source
		lk, err = openURLs(ctx, c.Nodes, o)
	}
	if errors.Is(err, redlock.ErrBadOption) {
		return nil, exit.Configf("%s", strings.TrimPrefix(err.Error(), "redlock: "))
	}
	return lk, err
}

// openAndInit opens nodes that this process has just started, and initialises them. It uses force, because a
// client of earlier nodes on the same ports may already have recorded that they lost their data.
func (a *app) openAndInit(ctx context.Context, c config.Config) (*redlock.Locker, error) {
	lk, err := a.open(ctx, c, nil)
	if err != nil {
		return nil, err
	}
	if _, err := lk.Init(ctx, &redlock.InitOptions{Force: true}); err != nil {
		a.close(lk)
		return nil, err
	}
	return lk, nil
}

// closeTimeout limits how long cleaning up on the nodes may delay the exit.
const closeTimeout = 5 * time.Second

// close waits for the background work of lk, such as undoing an attempt, and closes it.
func (a *app) close(lk *redlock.Locker) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := lk.Close(ctx); err != nil {
		a.log.Warn("close", "error", err)
	}
}

// openURLs opens Redis nodes, or one other store.
func openURLs(ctx context.Context, urls store.List, o *redlock.Options) (*redlock.Locker, error) {
	if err := urls.Check(); err != nil {
		return nil, err
	}
	switch store.Of(urls...) {
	case store.Postgres:
		return postgres.Open(ctx, urls[0], o)
	case store.Etcd:
		return etcd.Open(ctx, urls[0], o)
	case store.ZooKeeper:
		return zookeeper.Open(ctx, urls[0], o)
	}
	return redlock.Open(ctx, urls, o)
}

// inspector returns an Inspector for the Locker that open has returned.
func (a *app) inspector(lk *redlock.Locker) inspect.Inspector {
	return inspect.Inspector{Locker: lk, Store: a.opened.Store(), Quorum: a.opened.Quorum}
}

// acquirer returns an Acquirer for the Locker that open has returned.
func (a *app) acquirer(lk *redlock.Locker) acquire.Acquirer {
	return acquire.Acquirer{
		Inspector:  a.inspector(lk),
		Outer:      environ.OuterLeases(a.env),
		Console:    a.console,
		InitAdvice: a.advisor().ForNewNodes,
	}
}

// jobLocker returns the Locker to use, and a function that closes it.
func (a *app) jobLocker(ctx context.Context, c config.Config, source *relogin.Source, demo bool) (*redlock.Locker, func(), error) {
	if demo {
		return a.demoLocker(ctx, c)
	}
	lk, err := a.open(ctx, c, source)
	if err != nil {
		return nil, nil, err
	}
	return lk, func() { a.close(lk) }, nil
}

const (
	// demoNodes is how many nodes a demo has.
	demoNodes = 5
	// demoNodeTimeout is generous, because the nodes share a process, and perhaps a CPU, with the client.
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
	lk, err := a.openAndInit(ctx, c)
	if err != nil {
		return nil, nil, errors.Join(err, nodes.Stop())
	}
	a.log.Warn("demo: the lock exists only inside this process, so it does not exclude other processes")
	return lk, func() {
		a.close(lk)
		_ = nodes.Stop() // they end with this process anyway
	}, nil
}
