package advice

import (
	"strings"

	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"github.com/spf13/pflag"
)

// runAdvice ends with line, to be pasted into a shell. It adds the flags that say which nodes
// and how: settings from the environment and from a file are found again.
func (a Advisor) runAdvice(line string) string {
	how := ""
	for _, f := range a.Flags {
		if !f.Changed || f.Name == "best-effort" && strings.HasPrefix(line, "redlock init") {
			continue
		}
		value := f.Value.String()
		if f.Name == "nodes" {
			if value = store.WithoutPasswords(value); value != f.Value.String() {
				how = " with the password in place of " + store.Placeholder
			}
		}
		line += " " + flagWords(f, value)
	}
	return "run" + how + ": " + line
}

// flagWords writes a flag for a shell.
func flagWords(f *pflag.Flag, value string) string {
	switch {
	case f.NoOptDefVal == "":
		return "--" + f.Name + " " + ui.ShellWord(value)
	case value == f.NoOptDefVal:
		return "--" + f.Name
	}
	return "--" + f.Name + "=" + ui.ShellWord(value)
}
