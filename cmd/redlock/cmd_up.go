package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/localnodes"
	"example.com/redlock/cmd/redlock/internal/signals"
)

// upLine is what up prints with --json.
type upLine struct {
	Nodes  []string `json:"nodes"`
	Engine string   `json:"engine"`
}

const upHelp = `Start and initialise nodes on this machine, print REDLOCK_NODES=URLS on standard output, and
keep running until Ctrl-C or TERM stops the nodes. The nodes store nothing on disk.

If a node exits early, up reports it immediately and keeps the other nodes running. The
final exit code is then 125. When no nodes are left, up exits.`

func (a *app) upCommand() *cobra.Command {
	var (
		nodes, port int
		engine      string
	)
	cmd := &cobra.Command{
		Use:   "up [flags]",
		Short: "Start local servers for testing",
		Long:  upHelp,
		Example: `  redlock up                                        # leave this running
  export REDLOCK_NODES=redis://127.0.0.1:7101,...   # paste its output in a second terminal

  redlock up >nodes.env &                           # the same in a script
  until [ -s nodes.env ]; do sleep 0.1; done
  export $(cat nodes.env)
  ...
  kill $!`,
		Args: exactArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case nodes < 1:
				return exit.Usagef("--nodes must be greater than zero")
			case port < 1 || port > maxPort-nodes+1:
				return exit.Usagef("--port %d: the ports of %d nodes must lie between 1 and %d", port, nodes, maxPort)
			}
			return a.up(cmd, engine, nodes, port)
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	// Here --nodes is a number. The URLs are the output.
	flags.IntVar(&nodes, "nodes", 5, "start `N` nodes, at least 1")
	flags.IntVar(&port, "port", 7101, "`port` of the first node; the other nodes use the following ports, up to 65535")
	flags.StringVar(&engine, "engine", "auto", "`kind` of server: redis, embedded, or auto to use redis if it is installed")
	return cmd
}

func (a *app) up(cmd *cobra.Command, engine string, n, port int) error {
	// Read the configuration file so that the nodes match the clients that use it.
	c, err := a.configure(func(flag string) bool { return flag != "nodes" && cmd.Flags().Changed(flag) })
	if err != nil {
		return err
	}
	ctx, stop := signals.Context(cmd.Context())
	defer stop()
	if engine == "auto" {
		engine = localnodes.DefaultEngine()
	}
	nodes, err := localnodes.Start(ctx, engine, n, port)
	defer nodes.Stop()
	if err != nil {
		return signals.Cause(ctx, localnodes.SuggestPort(err, port+len(nodes.URLs)))
	}
	watching, unwatch := context.WithCancel(ctx)
	defer unwatch() // runs before nodes.Stop, which would otherwise look like a crash
	allEnded := nodes.Watch(watching, a.log)
	lk, err := a.openAndInit(ctx, c.WithLocalNodes(nodes.URLs))
	if err != nil {
		return signals.Cause(ctx, err)
	}
	a.console.ShowLibraryLog()
	a.close(lk)
	if err := a.print(upLine{nodes.URLs, engine}, "REDLOCK_NODES="+strings.Join(nodes.URLs, ",")+"\n"); err != nil {
		return err
	}
	a.log.Info("up", "engine", engine, "nodes", n)
	select {
	case <-ctx.Done(): // a signal is the normal end
	case <-allEnded:
	}
	return nodes.EndedEarly()
}

const maxPort = 65535
