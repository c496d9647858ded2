package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/redlock/cmd/redlock/internal/advice"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/supervise"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/shared/nodetext"
)

// app is one run of the program.
type app struct {
	// The caller sets these.
	in  io.Reader
	out io.Writer
	err io.Writer // only console writes to it
	env []string
	// configPaths are the files to look for without --config. The first that exists is used.
	configPaths []string
	// untrustedPaths are never used without --config. If one exists, it causes an error.
	untrustedPaths []string
	// ownsProcess is true if the app has its process to itself, and so may wait for all its children.
	ownsProcess bool
	// cannotSupervise is true on a system other than Unix, which lacks run, lead and delay-start.
	cannotSupervise bool

	// rootCommand sets these.
	console *ui.Console
	flags   config.Flags
	// nodeFlags are the connection flags. Advice repeats the ones that were given.
	nodeFlags []*pflag.Flag

	// These are set when the command line has been parsed.
	log *slog.Logger
	// args are the arguments of the subcommand, without the flags.
	args []string

	// configFile is the configuration file that was read, if any.
	configFile string
	// passed has the keys of the settings that a flag, a variable or that file has set.
	passed []string
	// opened is the configuration that open was called with. Before that it is zero.
	opened config.Config
	// words is the vocabulary for those nodes.
	words nodetext.Words
	// demo is set if they exist only inside this process.
	demo bool
	// readerElsewhere is set by the monitor, whose advice is read in a browser.
	readerElsewhere bool
	// lastAdvice is written when the subcommand has ended, so that it follows the library's log and the error.
	lastAdvice []string
	// keyboard is nil unless the subcommand runs a job and has a terminal.
	keyboard *supervise.Keyboard
}

// main runs a command line and returns the exit code.
func (a *app) main(args []string) int {
	root := a.rootCommand()
	defer a.console.Flush()
	root.SetArgs(args)
	root.SetOut(a.out)
	root.SetErr(a.console)
	cmd, err := root.ExecuteC()
	if err != nil {
		a.console.Fail(err)
		if a.lastAdvice == nil && a.wantsAdvice() {
			a.lastAdvice = a.advisor().ForError(cmd, err)
		}
	}
	a.console.Advise(a.lastAdvice...)
	return exit.Code(err)
}

// rootCommand returns the root command, with all subcommands and the flags that they share.
func (a *app) rootCommand() *cobra.Command {
	a.console = ui.NewConsole(a.err, environ.Get(a.env, "TERM"))
	root := &cobra.Command{
		Use:   "redlock",
		Short: "Run commands under a distributed lock on Redis, PostgreSQL, etcd or ZooKeeper",
		Long: `redlock holds a distributed lock while a command runs, or across several commands. run, lead
and delay-start need Unix. On Windows, use acquire, extend and release.`,
		Example: `  redlock run --demo hello -- sh -c 'echo "$REDLOCK_FENCE"'   # try it without a server
  redlock up                             # start five test nodes, in another terminal
  export REDLOCK_NODES=redis://...       # the URLs that up prints, or your own servers
  redlock run -n backup -- ./backup.sh   # exit with 75 if another client holds the lock`,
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
	root.SetVersionTemplate("redlock {{.Version}}\n")
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return badFlag(err) })
	flags := root.PersistentFlags()
	flags.SortFlags = false
	a.flags.Bind(flags)
	flags.VisitAll(func(f *pflag.Flag) { a.nodeFlags = append(a.nodeFlags, f) })
	flags.BoolVar(&a.console.JSON, "json", false, "print one JSON object per line; see docs/json.md for the fields")
	flags.BoolVarP(&a.console.Quiet, "quiet", "q", false, "log only failures; results are still printed, except by 'status --free'")
	flags.BoolVarP(&a.console.Verbose, "verbose", "v", false, "log every event and show more detail")
	a.addCommands(root)
	return root
}

// addCommands adds the subcommands to root, in the order in which the help lists them.
func (a *app) addCommands(root *cobra.Command) {
	help := a.helpCommand()
	groups := []commandGroup{
		{"Run a command under a lock", []*cobra.Command{a.runCommand(), a.leadCommand()}},
		{"Hold a lock across several commands", []*cobra.Command{a.acquireCommand(), a.extendCommand(), a.releaseCommand()}},
		{"Inspect and break locks", []*cobra.Command{a.statusCommand(), a.listCommand(), a.breakCommand()}},
		{"Set up and check servers", []*cobra.Command{
			a.upCommand(), a.initCommand(), a.doctorCommand(), a.monitorCommand(), a.delayStartCommand(),
		}},
		{"Other commands", []*cobra.Command{a.completionCommand(), a.versionCommand(), help}},
	}
	for _, g := range groups {
		root.AddCommand(g.commands...)
	}
	root.SetHelpCommand(help)
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) { fmt.Fprint(a.out, a.helpText(cmd, groups)) })
}

// print writes a result to stdout: line as one JSON object with --json, and otherwise text.
func (a *app) print(line any, text string) error {
	if a.console.JSON {
		return ui.WriteJSON(a.out, line)
	}
	_, err := io.WriteString(a.out, text)
	return err
}

// configure returns the settings. given reports whether a flag was given.
func (a *app) configure(given func(flag string) bool) (config.Config, error) {
	return a.loader().Load(given)
}

// loader returns the sources of the settings.
func (a *app) loader() config.Loader {
	return config.Loader{
		Flags: &a.flags, Args: a.args, Env: a.env, Paths: a.configPaths, UntrustedPaths: a.untrustedPaths,
		OnFile: func(path string) { a.configFile = path }, Log: a.log,
		OnSetting: func(key string) { a.passed = append(a.passed, key) },
	}
}

// noNodes is the error of a subcommand that needs nodes, but was given none.
func (a *app) noNodes() error {
	hint := "'redlock up' starts local test servers"
	if !a.cannotSupervise {
		hint += ", and 'redlock run --demo' needs none"
	}
	return exit.Configf("no server: give its URL with --nodes, in REDLOCK_NODES or in redlock.yaml (%s)", hint)
}

// advisor returns an Advisor for the nodes that were opened.
func (a *app) advisor() advice.Advisor {
	return advice.Advisor{Config: a.opened, Flags: a.nodeFlags, Commands: a.console.Commands, Demo: a.demo}
}

// wantsAdvice reports whether a person reads the output, and has not asked for quiet.
func (a *app) wantsAdvice() bool { return !a.console.JSON && !a.console.Quiet }

// unavailable is the error of a subcommand that this system cannot support.
func unavailable(subcommand string) error {
	return fmt.Errorf("%s is not available on %s: %w", subcommand, runtime.GOOS, errors.ErrUnsupported)
}
