package main

import (
	"example.com/redlock/cmd/redlock/internal/job"
	"github.com/spf13/cobra"
)

func (a *app) leadCommand() *cobra.Command {
	f := jobFlags{signalMain: true}
	cmd := &cobra.Command{
		Use:        "lead [flags] NAME [--] COMMAND [ARG...]",
		SuggestFor: []string{"elect", "campaign"},
		Short:      "Keep a service running on one host at a time",
		Long: `Start the same line on several hosts. One takes the lock NAME and runs COMMAND, as 'redlock run'
does. The others stand by. If the leader cannot keep the lock, the command and all that it has
started are stopped before another host leads. Then redlock stands by again. It does so through
outages of any length. 'redlock break NAME' moves the lead to the next host.

When the command exits, the processes that it has left behind are stopped before the lock is
released. For a daemon that moves itself to the background, use --wait-all.

The command finds REDLOCK_FENCE, the fencing token of this term, in its environment.
NAME -c LINE runs the line in $SHELL or /bin/sh.

TERM and INT go to the command's process group, or with --kill-mode mixed to the command alone.
redlock ends with the command. A standby ends at once.
HUP, USR1 and USR2 go to the command alone, and do nothing to a standby.

Exit code: the command's, if it ends by itself. Otherwise as for 'redlock run', but a lost lock
or an outage is no reason to exit. Nor is a refused login, once this host has led or stood by.`,
		Example: `  redlock lead scheduler -- /usr/local/bin/scheduler --foreground
  redlock lead --ttl 10 --owner "$(hostname):8080" api -- ./api`,
		Args: checkJobArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.withJob(cmd, &f, (*job.Job).Lead) },
	}
	f.bindLease(cmd.Flags())
	f.bindJob(cmd.Flags())
	return cmd
}
