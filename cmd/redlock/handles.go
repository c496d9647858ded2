package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/shared/contract"
	"github.com/spf13/cobra"
)

// maxHandleBytes is about twice the handle of the longest name and owner. docs/reference.md states it.
const maxHandleBytes = 4 << 10

// handleLine is what acquire and extend print with --json.
type handleLine struct {
	Name        string `json:"name"`
	Handle      string `json:"handle"`
	Token       uint64 `json:"token"`
	Owner       string `json:"owner"`
	TTLMS       int64  `json:"ttl_ms"`
	RemainingMS int64  `json:"remaining_ms"`
}

// insteadOfJobsAndHandles is the advice where the system lacks run and the store lacks handles.
const insteadOfJobsAndHandles = "use the Go library, another store or a Unix machine"

// withHandles is withLocker for the subcommands that need handles. It refuses a store that has none.
func (a *app) withHandles(cmd *cobra.Command, fn func(context.Context, *redlock.Locker, config.Config) error) error {
	return a.withLocker(cmd, func(ctx context.Context, lk *redlock.Locker, c config.Config) error {
		if !c.Store().HasHandles() {
			instead := "use 'redlock run'"
			if a.cannotSupervise {
				instead = insteadOfJobsAndHandles
			}
			return exit.Usagef("on %s a lock cannot outlive its process, so there are no handles: %s", c.Store(), instead)
		}
		return fn(ctx, lk, c)
	})
}

// explainLostHandle adds the possible causes to the short text of a lost lease. No node can tell a
// handle that was used before from one whose lock has ended.
func explainLostHandle(err error) error {
	if !errors.Is(err, redlock.ErrLost) {
		return err
	}
	return ui.WithShortText(ui.ShortText(err)+": the handle has been used, or the lease was broken or has expired", err)
}

// readHandle returns the handle in arg, or the one on standard input if arg is "-".
func (a *app) readHandle(arg string) (string, error) {
	handle := arg
	if arg == "-" {
		var err error
		handle, err = a.handleFromInput()
		if err != nil {
			return "", err
		}
	}
	if handle == "" {
		return "", exit.Usagef("the HANDLE is empty")
	}
	if len(handle) > maxHandleBytes {
		return "", exit.Usagef("the HANDLE is larger than %d KiB", maxHandleBytes>>10)
	}
	if _, err := contract.HandleName(handle); err != nil {
		return "", exit.Usagef("not a HANDLE: pass the output of acquire or extend, or use 'redlock break' to free a lock by NAME")
	}
	return handle, nil
}

func (a *app) handleFromInput() (string, error) {
	line, err := bufio.NewReader(io.LimitReader(a.in, maxHandleBytes+1)).ReadString('\n')
	handle := strings.TrimSpace(line)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return "", fmt.Errorf("read the handle: %w", err)
	case handle == "":
		return "", exit.Usagef("no handle on standard input")
	}
	return handle, nil
}

// printHandle prints the handle of a lease. If that fails it releases the lease, which is useless without its handle.
func (a *app) printHandle(lk *redlock.Locker, lease *redlock.Lease, o *redlock.AcquireOptions) error {
	line := handleLine{
		Name:        lease.Name(),
		Token:       uint64(lease.Token()),
		Owner:       lease.Owner(),
		TTLMS:       o.TTL.Milliseconds(),
		RemainingMS: time.Until(lease.Deadline()).Milliseconds(),
	}
	handle, err := lease.Handle()
	if err != nil {
		_ = lease.Release(context.Background()) // err already says what is wrong with the lease
		return err
	}
	line.Handle = handle
	signals.SurviveBrokenPipes()
	if err := a.print(line, handle+"\n"); err != nil {
		return errors.Join(fmt.Errorf("print the handle: %w", err), lk.ReleaseHandle(context.Background(), handle))
	}
	return nil
}
