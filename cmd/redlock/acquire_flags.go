package main

import (
	"cmp"
	"strconv"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"github.com/spf13/pflag"
)

// acquireFlags are the flags of the subcommands that acquire a lock.
type acquireFlags struct {
	nonblock     bool
	shared       bool
	wait         config.Seconds
	ttl          config.Seconds
	owner        string
	conflictCode int
}

func (f *acquireFlags) bind(flags *pflag.FlagSet) {
	flags.SortFlags = false
	flags.BoolVarP(&f.nonblock, "nonblock", "n", false, "fail at once if somebody holds the lock (also --nb, --nonblocking)")
	flags.VarP(&f.wait, "wait", "w", "wait at most this long for the lock: 30, 0.5 or 30s; 0 means -n (also --timeout; default for ever)")
	flags.Var(&f.ttl, "ttl", "how long the lock outlives a redlock that died (default 30s, or max-ttl if less)")
	flags.BoolVarP(&f.shared, "shared", "s", false, "share the lock with other readers, which use -s as well")
	f.bindFlock(flags)
	flags.StringVar(&f.owner, "owner", "", "label of the holder, for people (default user@host:pid)")
	flags.IntVarP(&f.conflictCode, "conflict-exit-code", "E", exit.CodeHeld, "exit `code` if somebody else holds the lock")
}

// options checks the flags. given reports whether a flag was given.
func (f *acquireFlags) options(given func(flag string) bool, c config.Config) (*redlock.AcquireOptions, error) {
	switch {
	case f.nonblock && given("wait") && f.wait != 0:
		return nil, exit.Usagef("-n and -w contradict each other")
	case given("ttl") && f.ttl == 0:
		return nil, exit.Usagef("--ttl must be above zero")
	case f.conflictCode < 0 || f.conflictCode > 255:
		return nil, exit.Usagef("-E %d is not an exit code", f.conflictCode)
	}
	o := &redlock.AcquireOptions{
		TTL:     cmp.Or(time.Duration(f.ttl), c.LeaseTTL()),
		Wait:    time.Duration(f.wait),
		MaxHold: -1,
		Owner:   f.owner,
	}
	if f.shared {
		o.Mode = redlock.Shared
	}
	waitIsZero := given("wait") && f.wait == 0
	if f.nonblock || waitIsZero {
		o.Wait = redlock.NoWait
	}
	return o, nil
}

// withConflictCode gives err the exit code of -E, if it means that the lock is held.
func (f *acquireFlags) withConflictCode(err error) error {
	if exit.IsHeld(err) {
		return exit.Error{Code: f.conflictCode, Err: err}
	}
	return err
}

// flockNames maps flock's other names of flags to ours.
var flockNames = map[string]string{"nb": "nonblock", "nonblocking": "nonblock", "timeout": "wait"}

// bindFlock adds the spellings of flock(1), so that "redlock run" can replace "flock" in a line.
func (f *acquireFlags) bindFlock(flags *pflag.FlagSet) {
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(flockNames[name], name))
	})
	flags.BoolFuncP("exclusive", "x", "share the lock with nobody (the default); the last of -s and -x counts", f.setExclusive)
	flags.BoolFuncP("e", "e", "", f.setExclusive) // a flag has only one shorthand
	flags.Lookup("e").Hidden = true
}

func (f *acquireFlags) setExclusive(text string) error {
	exclusive, err := strconv.ParseBool(text)
	if exclusive {
		f.shared = false
	}
	return err
}
