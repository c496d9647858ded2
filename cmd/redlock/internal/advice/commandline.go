package advice

import (
	"strings"

	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"github.com/spf13/pflag"
)

// runAdvice returns "run: " and line, to be pasted into a shell. It adds the flags that the user gave about the
// nodes. Settings from the environment or a file are left out, because the pasted command reads them too.
func (a Advisor) runAdvice(line string) string {
	isInit := strings.HasPrefix(line, "redlock init")
	how := ""
	for _, f := range a.Flags {
		if !f.Changed {
			continue
		}
		if isInit && f.Name == "best-effort" {
			continue // with this flag, init would do nothing
		}
		value := f.Value.String()
		if f.Name == "nodes" {
			value = store.WithoutPasswords(value)
			if value != f.Value.String() {
				how = " with the password in place of " + store.Placeholder
			}
		}
		line += " " + flagWords(f, value)
	}
	return "run" + how + ": " + line
}

// Break returns "run: " and the command that breaks the lock name on these nodes.
func (a Advisor) Break(name string) string {
	line := a.runAdvice("redlock break")
	if strings.HasPrefix(name, "-") {
		line += " --"
	}
	return line + " " + ui.ShellWord(name)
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
