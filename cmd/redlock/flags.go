package main

import (
	"cmp"
	"strconv"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/job"
	"example.com/redlock/cmd/redlock/internal/supervise"
	"example.com/redlock/semaphore"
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
	flags.BoolVarP(&f.nonblock, "nonblock", "n", false,
		"fail instead of waiting if the lock is held; still waits in a quarantine or an outage, unlike -w 0.1 (also --nb, --nonblocking)")
	flags.VarP(&f.wait, "wait", "w",
		"wait at most this long for the lock, for example 30, 0.5 or 30s; 0 means -n (also --timeout; default no limit)")
	flags.BoolVarP(&f.shared, "shared", "s", false, "share the lock with other clients that use -s")
	f.bindFlock(flags)
	flags.IntVarP(&f.conflictCode, "conflict-exit-code", "E", exit.CodeHeld, "exit `code` to use if the lock is held, 0 to 255")
	f.bindLease(flags)
}

// bindLease adds the flags that describe the lease rather than the wait for it.
func (f *acquireFlags) bindLease(flags *pflag.FlagSet) {
	flags.Var(&f.ttl, "ttl",
		"how long the lock lasts if redlock dies; from 100ms (etcd 2s, ZooKeeper 1s) to max-ttl (default 30s, or max-ttl if less)")
	flags.StringVar(&f.owner, "owner", "", "`label` that status and list show for the holder, up to 128 bytes (default user@host:pid)")
}

// options checks the flags. given reports whether a flag was given.
func (f *acquireFlags) options(given func(flag string) bool, c config.Config) (*redlock.AcquireOptions, error) {
	switch {
	case f.nonblock && given("wait") && f.wait != 0:
		return nil, exit.Usagef("-n and -w contradict each other")
	case given("ttl") && f.ttl == 0:
		return nil, exit.Usagef("--ttl must be greater than zero")
	case f.conflictCode < 0 || f.conflictCode > 255:
		return nil, exit.Usagef("-E %d is not an exit code", f.conflictCode)
	}
	o := &redlock.AcquireOptions{
		TTL:   cmp.Or(time.Duration(f.ttl), c.LeaseTTL()),
		Wait:  time.Duration(f.wait),
		Owner: f.owner,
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

// flockNames maps flock's alternative flag names to ours.
var flockNames = map[string]string{"nb": "nonblock", "nonblocking": "nonblock", "timeout": "wait"}

// bindFlock adds the spellings of flock(1), so that "redlock run" can replace "flock" in a script.
func (f *acquireFlags) bindFlock(flags *pflag.FlagSet) {
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(flockNames[name], name))
	})
	flags.BoolFuncP("exclusive", "x", "do not share the lock (the default); the last of -s and -x wins", f.setExclusive)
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

// jobFlags are the flags of the subcommands that run a command under a lock.
type jobFlags struct {
	acquireFlags
	grace    config.Seconds
	killMode string
	waitAll  bool
	demo     bool
	// signalMain is a flag of run. For lead it is always true.
	signalMain bool
	// leaveBackground is a flag of run.
	leaveBackground bool
}

// The values of --kill-mode, named as in systemd.kill(5). The other two modes of systemd would let processes outlive
// the lock.
const (
	killControlGroup = "control-group"
	killMixed        = "mixed"
)

// bindJob adds the flags that are not among the acquireFlags.
func (f *jobFlags) bindJob(flags *pflag.FlagSet) {
	flags.SortFlags = false
	flags.SetInterspersed(false) // what follows NAME belongs to the command
	flags.Var(&f.grace, "grace", "time between TERM and KILL, at most TTL/3 (default TTL/6, capped at 5s)")
	flags.StringVar(&f.killMode, "kill-mode", killControlGroup,
		"`mode` for sending TERM, as in systemd: control-group (all processes) or mixed (only the main process; not with --wait-all); "+
			"neither uses cgroups")
	flags.BoolVar(&f.waitAll, "wait-all", false, "hold the lock until all the command's processes have exited, including daemons")
	flags.BoolVar(&f.demo, "demo", false,
		"try redlock without servers, on five nodes inside this process; does not exclude other processes")
}

func (f *jobFlags) isDemo() bool { return f.demo }

// minJobTTL leaves room for a renewal before the command has to be stopped.
const minJobTTL = 100 * time.Millisecond

// plan checks the flags and fills in the defaults.
func (f *jobFlags) plan(given func(flag string) bool, c config.Config) (job.Plan, error) {
	o, err := f.options(given, c)
	if err != nil {
		return job.Plan{}, err
	}
	p := job.Plan{
		Acquire:    *o,
		Grace:      defaultGrace(o.TTL),
		Background: f.background(),
		KillMixed:  f.killMode == killMixed,
		SignalMain: f.signalMain,
	}
	if given("grace") {
		p.Grace = time.Duration(f.grace)
	}
	switch {
	case f.killMode != killControlGroup && f.killMode != killMixed:
		return job.Plan{}, exit.Usagef("--kill-mode must be %s or %s, not %q", killControlGroup, killMixed, f.killMode)
	case p.KillMixed && f.waitAll:
		return job.Plan{}, exit.Usagef("--kill-mode mixed and --wait-all contradict each other: mixed kills what the command leaves behind")
	case p.KillMixed && f.leaveBackground:
		return job.Plan{}, exit.Usagef("--kill-mode mixed and -o contradict each other: mixed kills what the command leaves behind")
	case f.waitAll && f.leaveBackground:
		return job.Plan{}, exit.Usagef("--wait-all and -o contradict each other")
	case o.TTL < minJobTTL:
		return job.Plan{}, exit.Usagef("a TTL of %v is too short to renew the lease in time: use at least %v", o.TTL, minJobTTL)
	case p.Grace > o.TTL/3:
		// The grace period would begin before a renewal had a chance to succeed.
		return job.Plan{}, exit.Usagef("--grace %v is more than a third of the TTL of %v", p.Grace, o.TTL)
	}
	return p, nil
}

func defaultGrace(ttl time.Duration) time.Duration { return min(5*time.Second, ttl/6) }

// background returns what the flags say about the processes that the command leaves behind.
func (f *jobFlags) background() supervise.Background {
	switch {
	case f.waitAll:
		return supervise.AwaitBackground
	case f.killMode == killMixed:
		return supervise.StopBackground
	case f.leaveBackground:
		return supervise.LeaveBackground
	}
	return supervise.AwaitAttached
}

// checkSlotCount checks the value of --slots, before any node is opened.
func checkSlotCount(n int) error {
	if n < 1 || n > semaphore.MaxSlots {
		return exit.Usagef("--slots must be from 1 to %d, not %d", semaphore.MaxSlots, n)
	}
	return nil
}
