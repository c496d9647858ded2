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
	"example.com/redlock/backend"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"github.com/spf13/cobra"
)

// handleLine is what acquire and extend print with --json.
type handleLine struct {
	Name        string `json:"name"`
	Handle      string `json:"handle"`
	Token       uint64 `json:"token"`
	Owner       string `json:"owner"`
	TTLMS       int64  `json:"ttl_ms"`
	RemainingMS int64  `json:"remaining_ms"`
}

// withHandles is withLocker for the commands that need handles.
func (a *app) withHandles(cmd *cobra.Command, fn func(context.Context, *redlock.Locker, config.Config) error) error {
	return a.withLocker(cmd, func(ctx context.Context, lk *redlock.Locker, c config.Config) error {
		if err := checkHandles(c.Store()); err != nil {
			return err
		}
		return fn(ctx, lk, c)
	})
}

// spent adds to a lost lease, for people, what it means to whoever has a handle:
// no node can tell a handle that was used before from one whose lock has ended.
func spent(err error) error {
	if !errors.Is(err, redlock.ErrLost) {
		return err
	}
	return ui.WithShortText(ui.ShortText(err)+": the handle has been used, or the lock was broken or its time is over", err)
}

// readHandle returns the handle that arg is, or says where to find.
func (a *app) readHandle(arg string) (string, error) {
	handle := arg
	if arg == "-" {
		var err error
		if handle, err = a.handleFromInput(); err != nil {
			return "", err
		}
	}
	if handle == "" {
		return "", exit.Usagef("the HANDLE is empty")
	}
	if len(handle) > maxHandleBytes {
		return "", exit.Usagef("the HANDLE is larger than %d KiB", maxHandleBytes>>10)
	}
	if _, err := backend.HandleName(handle); err != nil {
		return "", exit.Usagef("not a HANDLE, as acquire and extend print it; by NAME only break takes a lock away")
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

// handOut prints the handle of a lease. If nobody can read it the lease is
// given back: it would only be in the way.
func (a *app) handOut(lk *redlock.Locker, lease *redlock.Lease, o *redlock.AcquireOptions) error {
	line := handleLine{
		Name: lease.Name(), Token: uint64(lease.Token()), Owner: lease.Owner(),
		TTLMS: o.TTL.Milliseconds(), RemainingMS: time.Until(lease.Deadline()).Milliseconds(),
	}
	handle, err := lease.Handle()
	if err != nil {
		return err
	}
	line.Handle = handle
	signals.SurviveBrokenPipes()
	if a.console.JSON {
		err = a.emit(line)
	} else {
		_, err = fmt.Fprintln(a.out, handle)
	}
	if err == nil {
		return nil
	}
	return errors.Join(fmt.Errorf("print the handle: %w", err), lk.ReleaseHandle(context.Background(), handle))
}

// checkHandles refuses a store without handles, before a lease is taken for one.
func checkHandles(s store.Kind) error {
	if !s.HasHandles() {
		return exit.Usagef("on %s a lock cannot outlive its process, so there are no handles: use 'redlock run'", s)
	}
	return nil
}

// maxHandleBytes is about twice the handle of the longest name and owner. README.md states it.
const maxHandleBytes = 4 << 10
