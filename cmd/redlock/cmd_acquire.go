package main

import (
	"context"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"github.com/spf13/cobra"
)

const acquireHelp = `Acquire the lock NAME and print a handle, a string that you pass to 'redlock extend' or
'redlock release'. Use it to hold a lock across several commands, for example the steps of a
CI job. The lock is not renewed automatically, so it expires after --ttl unless you extend
it.

Keep the handle secret, because it is all that a client needs to release the lock. NAME can
be up to 512 bytes long. ZooKeeper does not support handles.`

func (a *app) acquireCommand() *cobra.Command {
	var f acquireFlags
	cmd := &cobra.Command{
		Use:        "acquire [flags] NAME",
		SuggestFor: []string{"lock", "take"},
		Short:      "Acquire a lock and print a handle for extend and release",
		Long:       acquireHelp,
		Example: `  handle=$(redlock acquire -n --ttl 20 deploy) || exit
  next=$(redlock extend --ttl 20 "$handle") || exit
  handle=$next
  redlock release "$handle"`,
		Args: exactArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.withConflictCode(a.withHandles(cmd, func(ctx context.Context, lk *redlock.Locker, c config.Config) error {
				o, err := f.options(cmd.Flags().Changed, c)
				if err != nil {
					return err
				}
				o.NoRenew = true
				lease, err := a.acquirer(lk).Lock(ctx, args[0], *o)
				if err != nil {
					return err
				}
				return a.printHandle(lk, lease, o)
			}))
		},
	}
	f.bind(cmd.Flags())
	cmd.Flags().Lookup("ttl").Usage = "time until the lock expires; from 20ms (etcd 2s) to max-ttl (default 30s, or max-ttl if less)"
	return cmd
}
