package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/monitor"
)

// monitorLine is what monitor prints with --json.
type monitorLine struct {
	URL string `json:"url"`
}

const monitorHelp = `Serve a read-only page that shows whether locks can be acquired, the state of each node, and
who holds or is waiting for each lock. Prometheus metrics are at /metrics. The monitor
prints its URL and runs until Ctrl-C or TERM. It starts even if the store is unavailable.

All viewers share one poll of the store. On PostgreSQL, etcd and ZooKeeper the poll acquires
and releases a test lock, as doctor does.

On Redis, a monitor that has found its own configuration on the servers starts and ends the
quarantine after a restart. Give it all of your clients' settings, including counter-only.

There is no access control. Any client that can reach the address can see all lock names,
their owners and the nodes. The page never shows passwords or handles.`

func (a *app) monitorCommand() *cobra.Command {
	var (
		address   string
		longLived monitor.LongLived
	)
	cmd := &cobra.Command{
		Use:        "monitor [flags]",
		SuggestFor: []string{"dashboard", "metrics"},
		Short:      "Serve a status page and Prometheus metrics",
		Long:       monitorHelp,
		Example: `  redlock monitor                  # then open the URL that it prints
  redlock monitor --listen :7100   # allow access from other hosts`,
		Args: exactArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cmp.Or(monitor.CheckAddress(address), longLived.Check()); err != nil {
				return err
			}
			c, source, err := a.loader().LoadWithSource(cmd.Flags().Changed)
			if err != nil {
				return err
			}
			a.readerElsewhere = true
			return a.withLockerFor(cmd.Context(), c, source, func(ctx context.Context, lk *redlock.Locker, _ config.Config) error {
				return a.monitor(ctx, lk, address, longLived)
			})
		},
	}
	cmd.Flags().StringVar(&address, "listen", "127.0.0.1:7100",
		"listen on `HOST:PORT`; omit HOST for all interfaces, or use port 0 to choose a free port")
	cmd.Flags().StringArrayVar((*[]string)(&longLived), "long-lived", nil,
		"never report `NAME`, for example a leader's lock, as the oldest lock; NAME may end in *, and the flag may be repeated")
	return cmd
}

// monitor serves until a signal ends ctx, which is the normal end.
func (a *app) monitor(ctx context.Context, lk *redlock.Locker, address string, longLived monitor.LongLived) error {
	l, err := monitor.Listen(address)
	if err != nil {
		return err
	}
	defer l.Close()
	a.console.ShowLibraryLog()
	if !l.IsLoopback() {
		a.log.Warn("there is no access control: any client that can reach this address sees all locks and servers", "address", address)
	}
	if err := a.print(monitorLine{l.URL()}, l.URL()+"\n"); err != nil {
		return err
	}
	return monitor.New(a.inspector(lk), a.advisor(), longLived).Serve(ctx, l, a.log)
}
