package main

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/supervise"
)

// unknownCommand is the error for a command that root does not have.
func unknownCommand(root *cobra.Command, name string) error {
	root.SuggestionsMinimumDistance = min(2, len(name)/3) // every command is within 2 of a short name
	suggestions := slices.Compact(root.SuggestionsFor(name))
	if len(suggestions) == 0 || name == "" { // every command begins with ""
		return exit.Usagef("unknown command %q", name)
	}
	return exit.Usagef("unknown command %q: did you mean %s?", name, strings.Join(suggestions, " or "))
}

// exactArgs is cobra.ExactArgs with our exit code.
func exactArgs(names ...string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if err := refuseURLs(args); err != nil {
			return err
		}
		switch {
		case len(args) == len(names):
			return nil
		case len(names) == 0:
			return exit.Usagef("unexpected argument %q", args[0])
		}
		return exit.Usagef("expected %s, got %d arguments", strings.Join(names, " "), len(args))
	}
}

// refuseURLs refuses the URL of a Redis node where a NAME is expected. As a name it would be printed,
// and stored on the nodes, with its password. The URL of another store may be a name, because a lock
// is often about a database.
func refuseURLs(args []string) error {
	for _, arg := range args {
		if store.IsRedisURL(arg) {
			return exit.Usagef("a URL is not a NAME: separate URLs with commas, after --nodes")
		}
	}
	return nil
}

// badFlag shortens a flag parsing error to the flag's name and the reason.
func badFlag(err error) error {
	bad, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return exit.Usagef("%v", err)
	}
	return exit.Usagef("--%s: %v", bad.GetFlag().Name, errors.Unwrap(bad))
}

// checkJobArgs checks the NAME and COMMAND of run and lead.
func checkJobArgs(cmd *cobra.Command, args []string) error {
	// "run $NAME -- nice job" must not acquire the lock "nice" if the variable is empty. Only a NAME that looks like
	// a flag needs a -- before it.
	if cmd.ArgsLenAtDash() == 0 && len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		return exit.Usagef("no NAME before --: write '%s NAME -- COMMAND'", cmd.CommandPath())
	}
	if len(args) < 1 || len(commandArgs(args)) < 1 {
		return exit.Usagef("expected NAME and COMMAND ('redlock acquire' acquires a lock without a command)")
	}
	if err := refuseURLs(args[:1]); err != nil {
		return err
	}
	if hasShellLine(args) {
		if len(args) != 3 {
			return exit.Usagef("%s takes exactly one argument: put the shell command in quotes", args[1])
		}
		return nil
	}
	looksLikeFlag := args[1] != "--" && strings.HasPrefix(args[1], "-")
	if !looksLikeFlag {
		return nil
	}
	// It is more likely a flag of ours than the name of a command.
	return exit.Usagef("flags go before NAME; if %q is the command, put -- before it", args[1])
}

// commandArgs returns the command, without the -- that may precede it.
func commandArgs(args []string) []string {
	if len(args) > 1 && args[1] == "--" {
		return args[2:]
	}
	return args[1:]
}

// hasShellLine reports whether args have the form NAME -c LINE.
func hasShellLine(args []string) bool {
	if len(args) < 2 {
		return false
	}
	return args[1] == "-c" || args[1] == "--command"
}

// jobCommand returns the command of args, which checkJobArgs has accepted. A LINE runs in the shell
// that flock would choose.
func jobCommand(args, env []string) []string {
	if hasShellLine(args) {
		return []string{cmp.Or(environ.Get(env, "SHELL"), supervise.DefaultShell), "-c", args[2]}
	}
	return commandArgs(args)
}
