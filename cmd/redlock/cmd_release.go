package main

import (
	"context"
	"errors"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/shared/contract"
	"github.com/spf13/cobra"
)

const releaseHelp = `Release the lock that HANDLE refers to, even if it was broken with 'redlock break'. The exit
code is 79 if the lock was no longer held, for example because it had expired.

To keep the handle hidden from other users of the machine, write - as HANDLE and pass the
handle on standard input.`

func (a *app) releaseCommand() *cobra.Command {
	return &cobra.Command{
		Use:        "release [flags] HANDLE",
		SuggestFor: []string{"unlock"},
		Short:      "Release a lock by its handle",
		Long:       releaseHelp,
		Example: `  redlock release "$handle"
  echo "$handle" | redlock release -`,
		Args: exactArgs("HANDLE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			handle, err := a.readHandle(args[0])
			if err != nil {
				return err
			}
			return a.withHandles(cmd, func(ctx context.Context, lk *redlock.Locker, _ config.Config) error {
				return a.releaseHandle(ctx, lk, handle)
			})
		},
	}
}

// releaseLine is what release prints with --json.
type releaseLine struct {
	Name string `json:"name"`
}

func (a *app) releaseHandle(ctx context.Context, lk *redlock.Locker, handle string) error {
	err := lk.ReleaseHandle(ctx, handle)
	if errors.Is(err, redlock.ErrLost) && a.opened.Store() == store.Redis {
		// Nodes with another configuration would not find the lease either. Say that instead.
		if other := inspect.CheckMismatch(lk.Nodes(ctx)); other != nil {
			return other
		}
	}
	if err != nil || !a.console.JSON {
		return explainLostHandle(err)
	}
	name, err := contract.HandleName(handle)
	if err != nil {
		return err
	}
	return ui.WriteJSON(a.out, releaseLine{name})
}
