package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// helpWidth is the column at which the descriptions of flags are wrapped.
const helpWidth = 100

// commandGroup is a section of the list of subcommands in "redlock --help".
type commandGroup struct {
	title    string
	commands []*cobra.Command
}

// helpText returns the help of cmd. It replaces cobra's layout, which puts the whole description before the
// usage, sorts the subcommands by name and repeats the connection flags for every subcommand.
func (a *app) helpText(cmd *cobra.Command, groups []commandGroup) string {
	var text strings.Builder
	text.WriteString(cmd.Short + "\n\n")
	section := func(title, body string) {
		if body != "" {
			fmt.Fprintf(&text, "%s:\n%s\n\n", title, strings.TrimRight(body, "\n"))
		}
	}
	if cmd.HasParent() {
		section("Usage", "  "+cmd.UseLine())
	} else {
		section("Usage", "  redlock COMMAND [flags]")
		for _, g := range groups {
			section(g.title, commandList(g.commands))
		}
	}
	section("Examples", cmd.Example)
	if cmd.Long != "" {
		text.WriteString(strings.TrimRight(cmd.Long, "\n") + "\n\n")
	}
	section("Flags", flagList(a.withoutNodeFlags(cmd.LocalFlags())))
	section("Global flags", flagList(a.withoutNodeFlags(cmd.InheritedFlags())))
	if !cmd.HasParent() {
		text.WriteString("Run 'redlock help COMMAND' for the flags and examples of a command.\n")
	}
	text.WriteString("Run 'redlock help " + connectionTopic + "' for the flags that select and configure the servers.\n")
	return text.String()
}

func commandList(commands []*cobra.Command) string {
	var text strings.Builder
	for _, c := range commands {
		fmt.Fprintf(&text, "  %-*s  %s\n", c.NamePadding(), c.Name(), c.Short)
	}
	return text.String()
}

// withoutNodeFlags leaves out the connection flags. Marking them as hidden instead would also remove
// them from completion and the manual pages. Names are not compared, because up has its own --nodes.
func (a *app) withoutNodeFlags(set *pflag.FlagSet) (flags []*pflag.Flag) {
	set.VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(a.nodeFlags, f) {
			flags = append(flags, f)
		}
	})
	return flags
}

// plainSwitch hides the method IsBoolFlag, which makes pflag print "[=true|false]" after a flag's name.
type plainSwitch struct{ pflag.Value }

// flagList describes flags in the given order.
func flagList(flags []*pflag.Flag) string {
	var set pflag.FlagSet
	for _, f := range flags {
		shown := *f
		if f.Value.Type() == "bool" {
			shown.Value = plainSwitch{f.Value}
		}
		set.AddFlag(&shown)
	}
	return set.FlagUsagesWrapped(helpWidth)
}
