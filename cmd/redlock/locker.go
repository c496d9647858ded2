package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/etcd"
	"example.com/redlock/postgres"
	"example.com/redlock/zookeeper"
	"github.com/spf13/cobra"
)

// withLocker opens the configured nodes and calls fn. A signal ends the context of fn.
func (a *app) withLocker(cmd *cobra.Command, fn func(context.Context, *redlock.Locker, config.Config) error) error {
	c, err := a.configure(cmd.Flags().Changed)
	if err != nil {
		return err
	}
	ctx, stop := signals.Context(cmd.Context())
	defer stop()
	lk, err := a.open(ctx, c)
	if err != nil {
		return err
	}
	defer a.close(lk)
	if err := fn(ctx, lk, c); err != nil {
		return signals.Cause(ctx, err)
	}
	a.console.ShowLibraryLog()
	return nil
}

// open opens the nodes of c. An option that the library refuses is a configuration error here.
func (a *app) open(ctx context.Context, c config.Config) (*redlock.Locker, error) {
	if len(c.Nodes) == 0 {
		return nil, exit.Configf("no nodes: give their URLs with --nodes, in REDLOCK_NODES or in redlock.yaml " +
			"('redlock up' starts some to try it with, and 'redlock run --demo' needs none)")
	}
	a.opened = c
	o, err := c.Options(a.console.LibraryLogger())
	if err != nil {
		return nil, err
	}
	lk, err := openURLs(ctx, c.Nodes, o)
	if errors.Is(err, redlock.ErrBadOption) {
		return nil, exit.Configf("%s", strings.TrimPrefix(err.Error(), "redlock: "))
	}
	return lk, err
}

// openAndDeclare opens nodes that this process has just started, and declares them.
func (a *app) openAndDeclare(ctx context.Context, c config.Config) (*redlock.Locker, error) {
	lk, err := a.open(ctx, c)
	if err != nil {
		return nil, err
	}
	if _, err := lk.Init(ctx, nil); err != nil {
		a.close(lk)
		return nil, err
	}
	return lk, nil
}

// closeTimeout bounds how long the program stays to clean up on the nodes.
const closeTimeout = 5 * time.Second

// close waits for the background work of lk, such as undoing an attempt, and closes it.
func (a *app) close(lk *redlock.Locker) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := lk.Close(ctx); err != nil {
		a.log.Warn("close", "error", err)
	}
}

// acquire acquires a lock, and shows what it waits for.
func (a *app) acquire(ctx context.Context, lk *redlock.Locker, name string, o *redlock.AcquireOptions) (*redlock.Lease, error) {
	if err := a.inspector(lk).CheckOuter(ctx, name, environ.OuterLeases(a.env)); err != nil {
		return nil, err
	}
	o.OnWait = a.console.OnWait(name, a.advisor().Declare)
	defer a.console.ClearStatus()
	lease, err := lk.Acquire(ctx, name, o)
	return lease, waitError(a.opened.Store(), name, err)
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

// waitError returns the error of a wait for name. If the store has dropped the place in line, that
// counts as an outage. The exit code of a lost lease would mean that a command ran and was stopped.
func waitError(s store.Kind, name string, err error) error {
	if s == store.Redis || !errors.Is(err, redlock.ErrLost) {
		return err
	}
	text := fmt.Sprintf("the wait for %s has ended, and nothing was started: %s has dropped the place in line", ui.Printable(name), s)
	return ui.WithShortText(text, ui.Reword(text+": "+ui.FullText(err), redlock.ErrNoQuorum))
}

// inspector returns an Inspector for the Locker that open has returned.
func (a *app) inspector(lk *redlock.Locker) inspect.Inspector {
	return inspect.Inspector{Locker: lk, Store: a.opened.Store(), Quorum: a.opened.Quorum}
}
