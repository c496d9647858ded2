package main

import (
	"example.com/redlock/cmd/redlock/internal/exit"
	"github.com/spf13/cobra"
)

// helpCommand replaces cobra's. For an unknown command, that one prints the help of root and exits 0.
func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND]",
		Short: "Help about any command",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			var names []string
			for _, c := range cmd.Root().Commands() {
				if len(args) == 0 && c.IsAvailableCommand() {
					names = append(names, c.Name())
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return exit.Usagef("expected at most one COMMAND, got %d arguments", len(args))
			}
			about, _, err := cmd.Root().Find(args)
			noMatch := len(args) > 0 && about == cmd.Root()
			if err != nil || noMatch {
				return unknownCommand(cmd.Root(), args[0])
			}
			about.InitDefaultHelpFlag() // cobra does this only for the command that it runs
			return about.Help()
		},
	}
}
