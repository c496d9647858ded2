package main

import (
	"context"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"github.com/spf13/cobra"
)

func (a *app) acquireCommand() *cobra.Command {
	var f acquireFlags
	cmd := &cobra.Command{
		Use:        "acquire [flags] NAME",
		SuggestFor: []string{"lock", "take"},
		Short:      "Take a lock for its TTL and print a handle for extend and release",
		Long: `Takes the lock NAME and prints a handle. The lock is not renewed: it ends with its TTL
unless you extend it. The handle is a secret: it is all that is needed to release the
lock. ZooKeeper has no handles.`,
		Example: `  handle=$(redlock acquire -n --ttl 20 deploy) || exit
  next=$(redlock extend "$handle") || exit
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
	cmd.Flags().Lookup("ttl").Usage = "how long the lock lasts (default 30s, or max-ttl if less)"
	return cmd
}
