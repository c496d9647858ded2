package main

import (
	"io"
	"slices"

	"example.com/redlock/cmd/redlock/internal/exit"
	"github.com/spf13/cobra"
)

// connectionTopic is the argument of help that lists the connection flags.
const connectionTopic = "connection"

const connectionHelp = `These flags select and configure the servers that store the locks. Every command accepts
them.

Except for --config, each flag can also be set in the environment or the configuration file.
Flags override the environment, and the environment overrides the file. For example:

  --nodes redis://localhost:6379         # as a flag
  REDLOCK_NODES=redis://localhost:6379   # in the environment (upper case, with _ for -)
  nodes: redis://localhost:6379          # in redlock.yaml

See docs/command.md for the settings that have no flag.

Flags:
`

// helpCommand replaces cobra's help command, which prints the general help and exits with 0 for an unknown command.
func (a *app) helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "help [COMMAND | connection]",
		Short:   "Show help for a command, or list the connection flags",
		Example: "  redlock help run\n  redlock help connection",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			names := []string{connectionTopic}
			for _, c := range cmd.Root().Commands() {
				if c.IsAvailableCommand() {
					names = append(names, c.Name())
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return exit.Usagef("expected at most one COMMAND, got %d arguments", len(args))
			}
			if slices.Contains(args, connectionTopic) {
				_, err := io.WriteString(a.out, connectionHelp+flagList(a.nodeFlags))
				return err
			}
			topic, _, err := cmd.Root().Find(args)
			noMatch := len(args) > 0 && topic == cmd.Root()
			if err != nil || noMatch {
				return unknownCommand(cmd.Root(), args[0])
			}
			topic.InitDefaultHelpFlag() // cobra does this only for the command that it runs
			return topic.Help()
		},
	}
}
