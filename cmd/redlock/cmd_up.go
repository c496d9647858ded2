package main

import (
	"context"
	"fmt"
	"strings"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/localnodes"
	"example.com/redlock/cmd/redlock/internal/signals"
	"github.com/spf13/cobra"
)

// upLine is what up prints with --json.
type upLine struct {
	Nodes  []string `json:"nodes"`
	Engine string   `json:"engine"`
}

func (a *app) upCommand() *cobra.Command {
	var (
		nodes, port int
		engine      string
	)
	cmd := &cobra.Command{
		Use:   "up [flags]",
		Short: "Run local nodes until interrupted",
		Long: `Starts nodes on this machine and declares them. It prints REDLOCK_NODES=URLS on standard
output, and ends the nodes at ^C or TERM. They keep nothing on disk.

If a node ends earlier, up reports it at once, and the others go on. The exit code is
125 then. When no node is left, up ends.`,
		Example: `  redlock up                             # in another terminal; paste the line that it prints:
  export REDLOCK_NODES=redis://127.0.0.1:7101,...

  redlock up >nodes.env &                # the same in a script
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
	flags.IntVar(&nodes, "nodes", 5, "start `N` nodes")
	flags.IntVar(&port, "port", 7101, "port of the first; the others follow")
	flags.StringVar(&engine, "engine", "auto", "redis, embedded, or auto: redis if it is installed")
	return cmd
}

func (a *app) up(cmd *cobra.Command, engine string, n, port int) error {
	// Clients that may read the file need nodes that fit it. The nodes themselves do not need it.
	loader := a.loader()
	loader.SkipUnreadable = true
	c, err := loader.Load(func(flag string) bool { return flag != "nodes" && cmd.Flags().Changed(flag) })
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
	defer unwatch() // before they are stopped
	allEnded := nodes.Watch(watching, a.log)
	lk, err := a.openAndDeclare(ctx, c.WithLocalNodes(nodes.URLs))
	if err != nil {
		return signals.Cause(ctx, err)
	}
	a.console.ShowLibraryLog()
	a.close(lk)
	if a.console.JSON {
		err = a.emit(upLine{nodes.URLs, engine})
	} else {
		_, err = fmt.Fprintf(a.out, "REDLOCK_NODES=%s\n", strings.Join(nodes.URLs, ","))
	}
	if err != nil {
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
