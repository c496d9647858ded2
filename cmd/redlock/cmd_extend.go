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

const extendHelp = `Extend the lock that HANDLE refers to, so that it lasts for at least --ttl from now. The
lock gets a new fencing token, and extend prints a new handle. The old handle stops working.
Extending never shortens a lock: if more than --ttl is left, the lock keeps that time.

To keep the handle hidden from other users of the machine, write - as HANDLE and pass the
handle on standard input.`

func (a *app) extendCommand() *cobra.Command {
	var (
		ttl   config.Seconds
		owner string
	)
	cmd := &cobra.Command{
		Use:        "extend --ttl DURATION [flags] HANDLE",
		SuggestFor: []string{"renew"},
		Short:      "Extend a lock and print its new handle",
		Long:       extendHelp,
		Example: `  next=$(redlock extend --ttl 20s "$handle") || exit
  handle=$next`,
		Args: exactArgs("HANDLE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("ttl") {
				// A handle does not record its TTL, and the configured one may be far shorter than the holder expects.
				return exit.Usagef("extend needs --ttl, the time from now for which the lock must last")
			}
			if ttl == 0 {
				return exit.Usagef("--ttl must be greater than zero")
			}
			handle, err := a.readHandle(args[0])
			if err != nil {
				return err
			}
			return a.withHandles(cmd, func(ctx context.Context, lk *redlock.Locker, _ config.Config) error {
				o := &redlock.AcquireOptions{TTL: time.Duration(ttl), Owner: owner, NoRenew: true}
				lease, err := a.acquirer(lk).Resume(ctx, handle, *o)
				if err != nil {
					return explainLostHandle(asExtend(err))
				}
				return a.printHandle(lk, lease, o)
			})
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.Var(&ttl, "ttl",
		"minimum time from now until the lock expires; from 20ms (etcd 2s) to max-ttl (required)")
	flags.StringVar(&owner, "owner", "", "`label` that status and list show for the holder, up to 128 bytes (default unchanged)")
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
