package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/postgres"
)

// initFlags are the flags of init.
type initFlags struct {
	redlock.InitOptions
	reconfigure bool
	old         string
	printSQL    bool
}

const initHelp = `On Redis run this once, when the servers are new. It writes the list of nodes, the quorum,
the longest TTL and the kind of keys to empty servers, which vote from then on.
Nodes that have the same configuration are left alone. Another configuration is a
mismatch, exit code 78.

Do not run it whenever something starts. Servers that restarted without their data
look new. If they were declared, they would grant at once what somebody still
holds, and two would hold one lock. Without init they wait until that is over.

An empty node among others that are in use has lost its data, and one among others
that do not answer may have. It is put in quarantine, and votes by itself when that
is over. With --force it votes at once: then make sure yourself that nobody holds a
lock that it granted.

With --durable the nodes are marked as ones that forget nothing, so that they vote at
once after a restart. They need these settings, which clients check now and after every
restart: appendonly yes, appendfsync always, no-appendfsync-on-rewrite no. Clients need
the right to CONFIG GET. Make sure yourself that the disk does not lie, and that nobody
puts an older copy of the data back. --durable=false removes the mark. Do that before you
set appendonly to no: a marked node without its log grants nothing.

With --reconfigure the nodes get the configuration of the flags in place of the one that
they have. --old names nodes to leave behind. All nodes of the new configuration must be
reachable, and fewer than a quorum of the old ones may be missing. Commands under a lock
are stopped in time, because their locks cannot be renewed any more. For at least one and a
half times the larger max-ttl no lock can be acquired. If it fails, run it again, or
reverse it: give the previous settings, and name the added nodes with --old. Change the
clients' settings only after it has succeeded. With --cluster, another list needs a new name.
For a few locks with a long TTL declare a namespace of their own instead: that stops nobody.

--reconfigure also takes over nodes that an earlier version has declared. Stop the clients
of that version first, and give the settings that they had. Locks that are held stay held
until they end. Nodes that voted go on voting at once.

All of that is about Redis. On PostgreSQL init makes the tables and functions. Run by
their owner, it also mends and upgrades them, while locks are held. --print-sql prints
the SQL instead. etcd and ZooKeeper need no init. On these three it does no harm to run
it again.`

func (a *app) initCommand() *cobra.Command {
	var f initFlags
	cmd := &cobra.Command{
		Use:   "init [flags]",
		Short: "Declare new nodes, once: write the configuration to empty servers",
		Long:  initHelp,
		Example: `  redlock init                                  # new nodes
  redlock init --namespace long --max-ttl 1h    # long TTLs on the same nodes
  redlock init --reconfigure --nodes $A,$B,$D --old $C`,
		Args: exactArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			f.Forgetful = cmd.Flags().Changed("durable") && !f.Durable
			old, err := f.validate(cmd.Flags().Changed("old"))
			if err != nil {
				return err
			}
			if f.printSQL {
				return a.printSQL(cmd)
			}
			return a.withLocker(cmd, func(ctx context.Context, lk *redlock.Locker, c config.Config) error {
				return a.initNodes(ctx, lk, c, &f, old)
			})
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.BoolVar(&f.Force, "force", false, "end quarantines now: only if nobody holds a lock")
	flags.BoolVar(&f.Durable, "durable", false, "mark the nodes as ones that forget nothing when they restart")
	flags.BoolVar(&f.reconfigure, "reconfigure", false, "put this configuration in the place of the one that the nodes have")
	flags.StringVar(&f.old, "old", "", "`URLs` of nodes to leave behind, comma-separated (with --reconfigure)")
	flags.BoolVar(&f.printSQL, "print-sql", false, "print what init would run on PostgreSQL, and connect to nothing")
	return cmd
}

// forRedis reports whether a flag was given that only Redis has a use for.
func (f *initFlags) forRedis() bool { return f.reconfigure || f.InitOptions != redlock.InitOptions{} }

// sqlLine is what init --print-sql prints with --json.
type sqlLine struct {
	SQL string `json:"sql"`
}

func (a *app) printSQL(cmd *cobra.Command) error {
	c, err := a.configure(cmd.Flags().Changed)
	if err != nil {
		return err
	}
	if len(c.Nodes) > 0 && c.Store() != store.Postgres {
		return exit.Usagef("--print-sql is for PostgreSQL, but a different store is configured")
	}
	sql, err := postgres.Schema(c.Namespace)
	switch {
	case err != nil:
		return exit.Configf("%s", ui.FullText(err))
	case a.console.JSON:
		return a.emit(sqlLine{sql})
	}
	_, err = fmt.Fprintln(a.out, strings.TrimSpace(sql))
	return err
}

// validate checks the flags, and returns the nodes to leave behind.
func (f *initFlags) validate(hasOld bool) (old store.List, err error) {
	setsDurable := f.Durable || f.Forgetful
	switch {
	case f.printSQL && f.forRedis():
		return nil, exit.Usagef("--print-sql is for PostgreSQL, and --force, --durable and --reconfigure are for Redis")
	case f.reconfigure && f.Force:
		return nil, exit.Usagef("--force cannot be combined with --reconfigure, because locks held under the old configuration would be forgotten")
	case f.reconfigure && setsDurable:
		return nil, exit.Usagef("--durable cannot be combined with --reconfigure: run init separately for each")
	case hasOld && !f.reconfigure:
		return nil, exit.Usagef("--old needs --reconfigure")
	case hasOld:
		if err := old.Parse(f.old); err != nil {
			return nil, exit.Usagef("--old: %v", err)
		}
	}
	return old, nil
}

// initNodes declares or reconfigures the nodes, and prints them. old are the nodes to leave behind.
func (a *app) initNodes(ctx context.Context, lk *redlock.Locker, c config.Config, f *initFlags, old store.List) error {
	if c.Store() != store.Redis && f.forRedis() {
		return exit.Usagef("--force, --durable and --reconfigure are for Redis, not for %s", c.Store())
	}
	o, err := c.Options(a.console.LibraryLogger())
	if err != nil {
		return err
	}
	var nodes []redlock.NodeState
	if f.reconfigure {
		a.console.ShowLibraryLog() // the library logs what the change costs before it begins
		nodes, err = redlock.Reconfigure(ctx, c.Nodes, o, old)
		a.console.FlushWithin(time.Second)
	} else {
		nodes, err = declareNodes(ctx, lk, f.InitOptions)
	}
	printErr := a.printNodes(nodes) // also after an error: they show how far it got
	if err != nil {
		return err
	}
	if printErr != nil {
		return printErr
	}
	if a.wantsAdvice() {
		a.console.Advise(a.advisor().AfterInit())
	}
	return nil
}

// declareNodes declares new nodes.
func declareNodes(ctx context.Context, lk *redlock.Locker, o redlock.InitOptions) ([]redlock.NodeState, error) {
	nodes, err := lk.Init(ctx, &o)
	for i := range nodes {
		// It was empty until now, and "new" would sound as if it still were.
		if nodes[i].Standing == "new" {
			nodes[i].Standing = "declared"
		}
	}
	if err != nil {
		err = ui.WithShortText("init: "+ui.NodeFaults(nodes, func(error) bool { return true }), err)
	}
	return nodes, err
}
