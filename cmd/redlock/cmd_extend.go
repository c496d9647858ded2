package main

import (
	"context"
	"errors"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"github.com/spf13/cobra"
)

func (a *app) extendCommand() *cobra.Command {
	var (
		ttl   config.Seconds
		owner string
	)
	cmd := &cobra.Command{
		Use:        "extend [flags] HANDLE",
		SuggestFor: []string{"renew"},
		Short:      "Make a lock last longer and print its new handle",
		Long: `Makes the lock of HANDLE last at least --ttl from now, under a new fencing token. Prints a
new handle: the old one does not work any more. Write - to pass the handle on standard
input, where other users cannot see it.`,
		Args: exactArgs("HANDLE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("ttl") && ttl == 0 {
				return exit.Usagef("--ttl must be greater than zero")
			}
			handle, err := a.readHandle(args[0])
			if err != nil {
				return err
			}
			return a.withHandles(cmd, func(ctx context.Context, lk *redlock.Locker, c config.Config) error {
				o := &redlock.AcquireOptions{TTL: time.Duration(ttl), Owner: owner, NoRenew: true, MaxHold: -1}
				if o.TTL == 0 {
					o.TTL = c.LeaseTTL()
				}
				lease, err := lk.Resume(ctx, handle, o)
				if err != nil {
					return explainLostHandle(asExtend(err))
				}
				return a.printHandle(lk, lease, o)
			})
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.Var(&ttl, "ttl", "how long the lock lasts from now, at least (default 30s, or max-ttl if less)")
	flags.StringVar(&owner, "owner", "", "label of the holder, for people (default the one that the lock has)")
	return cmd
}

// asExtend renames the operation in err after the subcommand. The library calls it a resume.
func asExtend(err error) error {
	q, ok := errors.AsType[*redlock.QuorumError](err)
	if !ok {
		return err
	}
	named := *q
	named.Op = "extend"
	return &named
}
