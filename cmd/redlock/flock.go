package main

import (
	"cmp"
	"strconv"

	"github.com/spf13/pflag"
)

// This file has the spellings of flock(1), so that "redlock run" can replace "flock" in a line.

const defaultShell = "/bin/sh"

// flockNames maps flock's other names of flags to ours.
var flockNames = map[string]string{"nb": "nonblock", "nonblocking": "nonblock", "timeout": "wait"}

// bindFlock adds flock's other ways to say how a lock is taken.
func (f *takeFlags) bindFlock(flags *pflag.FlagSet) {
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(flockNames[name], name))
	})
	flags.BoolFuncP("exclusive", "x", "share the lock with nobody (the default); the last of -s and -x counts", f.setExclusive)
	flags.BoolFuncP("e", "e", "", f.setExclusive) // a flag has only one shorthand
	flags.Lookup("e").Hidden = true
}

func (f *takeFlags) setExclusive(text string) error {
	exclusive, err := strconv.ParseBool(text)
	if exclusive {
		f.shared = false
	}
	return err
}

// ignoreDescriptorFlags accepts the flags that say which process keeps flock's file descriptor.
// They change nothing, because redlock always holds the lock itself.
func ignoreDescriptorFlags(flags *pflag.FlagSet) {
	for name, shorthand := range map[string]string{"close": "o", "no-fork": "F"} {
		flags.BoolP(name, shorthand, false, "")
		flags.Lookup(name).Hidden = true
	}
}

// hasShellLine reports whether args have the form NAME -c LINE.
func hasShellLine(args []string) bool {
	return len(args) > 1 && (args[1] == "-c" || args[1] == "--command")
}

// shellCommand returns the command that runs line in the shell that flock would choose.
func shellCommand(line string, env []string) []string {
	return []string{cmp.Or(getenv(env, "SHELL"), defaultShell), "-c", line}
}
