package main

import (
	"github.com/spf13/cobra"

	"example.com/redlock/cmd/redlock/internal/job"
)

const leadHelp = `Keep COMMAND running on one host at a time. Start the same command line on several hosts:
one acquires the lock NAME and becomes the leader, and the others wait as standbys. This
needs Unix; on Windows, see 'redlock help acquire'.

The leader runs COMMAND as 'redlock run' does, with the fencing token of its term in
REDLOCK_FENCE. If the leader cannot renew the lock, it stops the command and all its
subprocesses before another host takes over. It then becomes a standby again, however long
the outage lasts. To hand over to the next host, run 'redlock break NAME'.

When the command exits, any processes that it left behind are stopped before the lock is
released. Use --wait-all for a daemon that moves itself to the background. To run a shell
command in $SHELL or /bin/sh, write NAME -c 'COMMAND'.

TERM and INT are forwarded to the command's process group, or only to the command with
--kill-mode mixed, and redlock exits when the command does. A standby exits immediately.
HUP, USR1 and USR2 are forwarded only to the command, and a standby ignores them.

If the command exits by itself, redlock exits with the same code. The other exit codes are
listed in 'redlock help run', but lead does not exit during an outage, and exits after a
lost lock only if a process survives KILL. It also retries a refused login once it has been
a leader or a standby. After each refusal it reads the credentials in its
configuration file again.`

func (a *app) leadCommand() *cobra.Command {
	f := jobFlags{signalMain: true}
	cmd := &cobra.Command{
		Use:        "lead [flags] NAME [--] COMMAND [ARG...]",
		SuggestFor: []string{"elect", "campaign"},
		Short:      "Keep a service running on one host at a time",
		Long:       leadHelp,
		Example: `  redlock lead scheduler -- /usr/local/bin/scheduler --foreground
  redlock lead --ttl 10 --owner "$(hostname):8080" api -- ./api`,
		Args: checkJobArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.withJob(cmd, &f, (*job.Job).Lead) },
	}
	f.bindLease(cmd.Flags())
	f.bindJob(cmd.Flags())
	return cmd
}
