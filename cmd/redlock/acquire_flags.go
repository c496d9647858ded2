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

// takeFlags are the flags of the commands that take a lock.
type takeFlags struct {
	nonblock bool
	shared   bool
	wait     config.Seconds
	ttl      config.Seconds
	owner    string
	conflict int
}

func (f *takeFlags) bind(flags *pflag.FlagSet) {
	flags.SortFlags = false
	flags.BoolVarP(&f.nonblock, "nonblock", "n", false, "fail at once if somebody holds the lock (also --nb, --nonblocking)")
	flags.VarP(&f.wait, "wait", "w", "wait at most this long for the lock: 30, 0.5 or 30s; 0 means -n (also --timeout; default for ever)")
	flags.Var(&f.ttl, "ttl", "how long the lock outlives a redlock that died (default 30s, or max-ttl if less)")
	flags.BoolVarP(&f.shared, "shared", "s", false, "share the lock with other readers, which use -s as well")
	f.bindFlock(flags)
	flags.StringVar(&f.owner, "owner", "", "label of the holder, for people (default user@host:pid)")
	flags.IntVarP(&f.conflict, "conflict-exit-code", "E", exit.CodeHeld, "exit `code` if somebody else holds the lock")
}

// options checks the flags. set tells whether a flag was given.
func (f *takeFlags) options(set func(flag string) bool, c config.Config) (*redlock.AcquireOptions, error) {
	switch {
	case f.nonblock && set("wait") && f.wait != 0:
		return nil, exit.Usagef("-n and -w contradict each other")
	case set("ttl") && f.ttl == 0:
		return nil, exit.Usagef("--ttl must be above zero")
	case f.conflict < 0 || f.conflict > 255:
		return nil, exit.Usagef("-E %d is not an exit code", f.conflict)
	}
	o := &redlock.AcquireOptions{
		TTL: time.Duration(f.ttl), Wait: time.Duration(f.wait), MaxHold: -1, Owner: f.owner,
	}
	if f.shared {
		o.Mode = redlock.Shared
	}
	if o.TTL == 0 {
		o.TTL = c.LeaseTTL()
	}
	if f.nonblock || (set("wait") && f.wait == 0) {
		o.Wait = redlock.NoWait
	}
	return o, nil
}

// conflicted gives a lock that is held the exit code that was asked for.
func (f *takeFlags) conflicted(err error) error {
	if exit.IsHeld(err) {
		return exit.Error{Code: f.conflict, Err: err}
	}
	return err
}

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
