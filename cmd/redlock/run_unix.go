//go:build unix

package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/signals"
	"golang.org/x/sys/unix"
)

// forwarded are the signals that a running command gets from us, besides those
// that would end us.
var forwarded = []os.Signal{unix.SIGWINCH, unix.SIGTSTP, unix.SIGCONT}

// execute carries out a plan.
func (a *app) execute(ctx context.Context, p plan, c config.Config, demo bool) error {
	path, err := findCommand(p.command[0])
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
	p.acquire.MinHold = p.holdInStore(c, lk.Limits())
	start := time.Now()
	lease, err := a.take(ctx, lk, p, caught)
	if err != nil {
		return err
	}
	a.console.ShowLibraryLog()
	g := environ.Grant{
		Name: p.name, Owner: lease.Owner(), Token: lease.Token(), Shared: p.acquire.Mode == redlock.Shared, TTL: p.acquire.TTL,
	}
	a.log.Info("acquired", "name", g.Name, "token", uint64(g.Token), "owner", g.Owner, "ttl", g.TTL, "waited", time.Since(start))
	a.console.FlushWithin(time.Second) // before the command says anything
	return a.runUnder(lk, lease, p, path, g, caught)
}

// runLocker returns the Locker to use, and what to do when done with it.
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

// take waits for the lock. A signal ends the wait, unless it is a reload.
func (a *app) take(ctx context.Context, lk *redlock.Locker, p plan, caught chan os.Signal) (*redlock.Lease, error) {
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
			if r := <-results; r.lease != nil {
				a.abandon(r.lease)
			}
			return nil, exit.Signaled(sig.(unix.Signal))
		}
	}
}

// runUnder runs the command under the lease, and ends the lease.
func (a *app) runUnder(lk *redlock.Locker, lease *redlock.Lease, p plan, path string, g environ.Grant, caught chan os.Signal) error {
	taken := time.Now()
	tty := openTerminal()
	defer tty.close()
	signals.Notify(caught, forwarded...) // what comes from now on is for the command
	what := order{path: path, argv: p.command, env: g.ChildEnv(a.env), foreground: tty.lendAtStart()}
	child, err := startChild(what, lease.Deadline)
	signal.Ignore(unix.SIGTTOU) // we may have to handle the terminal from the background
	if err != nil {
		tty.takeBack(0) // from the process that was to become the command
		a.abandon(lease)
		return err
	}
	if child.pid != 0 {
		a.log.Info("started", "name", p.name, "pid", child.pid)
	}

	s := &supervisor{log: a.log.With("name", p.name), lease: lease, grace: p.grace, waitAll: p.waitAll,
		child: child, tty: tty, signals: caught, isReload: p.isReload}
	if p.maxHold > 0 {
		s.maxHold = time.After(time.Until(taken.Add(p.maxHold)))
	}
	h := &hold{app: a, locker: lk, lease: lease, plan: p, until: taken.Add(p.minHold), signals: caught}
	ws, err := s.run()
	if err != nil {
		h.release()
		return err
	}
	code := exitError(ws)
	a.log.Info("ended", "name", p.name, "code", exit.Code(code))
	if err := h.finish(); errors.Is(err, redlock.ErrLost) {
		return err // others may have held the name while the command ran
	}
	return code
}

// release gives the lease back, and says so.
func (a *app) release(lease *redlock.Lease) error {
	err := a.giveBack(lease.Name(), lease.Release)
	if err == nil {
		a.log.Info("released", "name", lease.Name())
	}
	return err
}

// abandon frees the name of a command that never started. There is no run to protect.
func (a *app) abandon(lease *redlock.Lease) {
	a.giveBack(lease.Name(), lease.EndMinHold)
	a.release(lease)
}

// giveBack ends a lease or a minimum hold, and warns if too few nodes confirmed. That a lost
// lease is lost was said before, or is said by the caller.
func (a *app) giveBack(name string, end func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), closeWait)
	defer cancel()
	err := end(ctx)
	if err != nil && !errors.Is(err, redlock.ErrLost) {
		a.log.Warn("release", "name", name, "error", err)
	}
	return err
}

// isReload reports whether sig is meant for the command alone. It ends nothing else then.
func (p plan) isReload(sig os.Signal) bool {
	return p.signalMain && (sig == unix.SIGHUP || sig == unix.SIGUSR1 || sig == unix.SIGUSR2)
}
