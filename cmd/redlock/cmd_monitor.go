package main

import (
	"cmp"
	"context"
	"fmt"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/monitor"
	"github.com/spf13/cobra"
)

// monitorLine is what monitor prints with --json.
type monitorLine struct {
	URL string `json:"url"`
}

func (a *app) monitorCommand() *cobra.Command {
	var (
		address   string
		longLived monitor.LongLived
	)
	cmd := &cobra.Command{
		Use:        "monitor [flags]",
		SuggestFor: []string{"dashboard", "metrics"},
		Short:      "Serve a page with the nodes and the locks, and metrics for Prometheus",
		Long: `Serves one read-only page. It says whether locks can be acquired, how each node is, who holds
which lock and who waits. The path /metrics has the numbers for Prometheus. monitor prints
its URL, and runs until ^C or TERM. It starts even if the store is down.

All viewers share one poll of the store. On PostgreSQL, etcd and ZooKeeper that poll
takes and releases a lock of its own, as doctor does.

There is no access control: anybody who can reach the address sees the names of all locks,
their owners and the nodes. The page shows no password and no handle.`,
		Example: `  redlock monitor                    # then open the URL that it prints
  redlock monitor --listen :7100     # for all who can reach this host`,
		Args: exactArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cmp.Or(monitor.CheckAddress(address), longLived.Check()); err != nil {
				return err
			}
			return a.withLocker(cmd, func(ctx context.Context, lk *redlock.Locker, _ config.Config) error {
				return a.monitor(ctx, lk, address, longLived)
			})
		},
	}
	cmd.Flags().StringVar(&address, "listen", "127.0.0.1:7100", "serve at `HOST:PORT`; without HOST on all interfaces, with port 0 on a free one")
	cmd.Flags().StringArrayVar((*[]string)(&longLived), "long-lived", nil,
		"never count `NAME`, such as a leader's, as the oldest lock; may end in * and be repeated")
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
		a.log.Warn("there is no access control: any client that can reach this address sees all locks and nodes", "address", address)
	}
	if a.console.JSON {
		err = a.emit(monitorLine{l.URL()})
	} else {
		_, err = fmt.Fprintln(a.out, l.URL())
	}
	if err != nil {
		return err
	}
	return monitor.New(a.inspector(lk), a.advisor(), longLived).Serve(ctx, l, a.log)
}
