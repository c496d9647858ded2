package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"

	"example.com/redlock/cmd/redlock/internal/advice"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/ui"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// app is one run of the command, with all that it takes from outside.
type app struct {
	in  io.Reader
	out io.Writer
	err io.Writer
	env []string
	// configPaths are the files looked for without --config, the first counts.
	configPaths []string

	flags config.Flags
	// args are those of the subcommand, without the flags.
	args []string
	// used is the configuration of the nodes that were opened.
	used config.Config
	// nodeFlags are the flags that flags is read from.
	nodeFlags []*pflag.Flag
	console   *ui.Console
	log       *slog.Logger
}

// main carries out a command line and returns the exit code.
func (a *app) main(args []string) int {
	root := a.rootCommand()
	defer a.console.Flush()
	root.SetArgs(args)
	root.SetOut(a.out)
	root.SetErr(a.console)
	cmd, err := root.ExecuteC()
	if err == nil {
		return 0
	}
	a.console.Fail(err)
	if !a.console.JSON && !a.console.Quiet {
		a.console.Advise(a.advisor().ForError(cmd, err))
	}
	return exit.Code(err)
}

func (a *app) rootCommand() *cobra.Command {
	a.console = ui.NewConsole(a.err, environ.Get(a.env, "TERM"))
	root := &cobra.Command{
		Use:   "redlock",
		Short: "Run commands under a distributed lock on Redis, PostgreSQL, etcd or ZooKeeper",
		Example: `  redlock up                                    # in another terminal: five local nodes to try it with
  redlock run -n backup -- ./backup.sh          # exit 75 if somebody else runs it
  redlock run --demo hello -- sh -c 'echo "$REDLOCK_FENCE"'`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Version:       version(),
		// With Args set cobra leaves an unknown command to us.
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return unknownCommand(cmd, args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		PersistentPreRun: func(_ *cobra.Command, args []string) {
			a.args = args
			a.log = a.console.Start()
		},
	}
	root.CompletionOptions.DisableDefaultCmd = true
	root.SetHelpCommand(helpCommand())
	root.SetVersionTemplate("redlock {{.Version}}\n")
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return badFlag(err) })
	flags := root.PersistentFlags()
	flags.SortFlags = false
	a.flags.Bind(flags)
	flags.VisitAll(func(f *pflag.Flag) { a.nodeFlags = append(a.nodeFlags, f) })
	flags.BoolVar(&a.console.JSON, "json", false, "one JSON object per line, its fields are in cmd/redlock/README.md")
	flags.BoolVarP(&a.console.Quiet, "quiet", "q", false, "say only what went wrong")
	flags.BoolVarP(&a.console.Verbose, "verbose", "v", false, "say everything")
	root.AddCommand(
		a.runCommand(), a.acquireCommand(), a.extendCommand(), a.releaseCommand(),
		a.statusCommand(), a.listCommand(), a.breakCommand(), a.upCommand(), a.initCommand(), a.doctorCommand(), a.delayStartCommand(),
		a.completionCommand(), a.versionCommand(),
	)
	return root
}

// emit writes one JSON object to stdout.
func (a *app) emit(v any) error { return ui.WriteJSON(a.out, v) }

// configure returns the settings. set reports whether a flag was given.
func (a *app) configure(set func(flag string) bool) (config.Config, error) {
	return a.loader().Load(set)
}

// loader returns the sources of the settings.
func (a *app) loader() config.Loader {
	return config.Loader{Flags: &a.flags, Args: a.args, Env: a.env, Paths: a.configPaths, Log: a.log}
}

// advisor returns an Advisor for the nodes that were opened.
func (a *app) advisor() advice.Advisor {
	return advice.Advisor{Config: a.used, Flags: a.nodeFlags}
}

// unavailable is the error of a subcommand that this system cannot support.
func unavailable(subcommand string) error {
	return fmt.Errorf("%s is not available on %s: %w", subcommand, runtime.GOOS, errors.ErrUnsupported)
}
