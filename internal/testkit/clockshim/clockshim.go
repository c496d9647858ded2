// Package clockshim, for Redlock's own tests, moves, speeds up and stops the wall clock of a running
// child process, such as redis-server, without affecting other processes.
//
// It compiles and preloads a small library (preload/clockshim.c) that replaces gettimeofday, time and
// clock_gettime, so it works only for dynamically linked programs on Linux. CLOCK_MONOTONIC is
// unchanged, as it is when an operator or NTP sets a machine's time.
//
// # Effects on Redis
//
// The tests verify the following for redis-server 7.0.
//
//   - TIME reads the clock on every call, so two calls in one script may fall on either side of a jump.
//   - Expiry uses a cached time that the server refreshes before each client command, so the first
//     command after a jump sees its effect. A script keeps its start time, so no key expires while it
//     runs. However, a PX that the script sets counts from the current TIME.
//   - The event loop and the time limit for scripts use CLOCK_MONOTONIC, so a server with a frozen
//     clock still serves clients and reports BUSY on time.
//   - The wall clock determines uptime_in_seconds and the timeouts of commands such as BLPOP. It also
//     determines the durations in SLOWLOG, unless the server was built to use the processor's counter.
//   - The allocator's background threads sleep until a deadline taken from this clock. They would spin
//     while the clock is behind, so redisserver disables them.
//
// Reading this clock needs a system call, which adds about a microsecond to each command.
package clockshim

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// ErrNotInstalled is returned if there is no C compiler on PATH.
var ErrNotInstalled = errors.New("clockshim: neither cc nor gcc is on PATH")

// Clock is the wall clock of the processes that were started with its Env. Its
// methods may be called from any goroutine.
type Clock struct {
	env []string

	mu      sync.Mutex
	control *control
	rate    float64 // while not frozen
	frozen  bool
}

// control is struct control of preload/clockshim.c, which says what it means.
type control struct {
	seq   atomic.Uint64
	loads atomic.Uint64
	mono  atomic.Int64
	fake  atomic.Int64
	rate  atomic.Uint64 // the bits of a float64
}

// New returns a clock that initially follows the real time. It keeps its files in a new directory
// inside dir, which must outlive the processes that use the clock. New returns ErrNotInstalled if there
// is no C compiler, and errors.ErrUnsupported on systems other than Linux.
func New(dir string) (*Clock, error) {
	c, err := newClock(dir)
	if err != nil {
		return nil, fmt.Errorf("clockshim: new clock: %w", err)
	}
	return c, nil
}

func newClock(dir string) (*Clock, error) {
	library, err := library()
	if err != nil {
		return nil, err
	}
	// A server may change its working directory.
	dir, err = filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	dir, err = os.MkdirTemp(dir, "clock-")
	if err != nil {
		return nil, err
	}
	preload := filepath.Join(dir, "clockshim.so")
	if strings.ContainsAny(preload, ": ") {
		return nil, fmt.Errorf("LD_PRELOAD cannot hold a path with colons or spaces: %q", preload)
	}
	if err := os.WriteFile(preload, library, 0o600); err != nil {
		return nil, err
	}
	if others := os.Getenv("LD_PRELOAD"); others != "" {
		preload += ":" + others
	}
	file := filepath.Join(dir, "control")
	c := &Clock{env: []string{"LD_PRELOAD=" + preload, "REDLOCK_CLOCK=" + file}, rate: 1}
	if err := c.open(file); err != nil {
		return nil, err
	}
	c.control.mono.Store(monotonic())
	c.control.fake.Store(time.Now().UnixNano())
	c.control.rate.Store(math.Float64bits(c.rate))
	return c, nil
}

// Env returns the environment variables that make a process use this clock. Several processes may share
// a clock.
func (c *Clock) Env() []string { return c.env }

// Loads returns how many processes have loaded the clock. A statically linked program, for example,
// does not load it.
func (c *Clock) Loads() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int(c.control.loads.Load())
}

// Now returns the clock's current time.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Unix(0, c.at(monotonic()))
}

// Jump moves the clock forward by d, or backward if d is negative. A frozen clock stays frozen.
func (c *Clock) Jump(d time.Duration) {
	c.set(func() time.Duration { return d })
}

// Rate sets the clock's speed relative to real time. For example, at 1.08 the clock gains eight seconds
// in a hundred. A frozen clock uses the new rate after Thaw. Rate panics if rate is negative or NaN.
func (c *Clock) Rate(rate float64) {
	if !(rate >= 0 && rate <= math.MaxFloat32) {
		panic(fmt.Sprintf("clockshim: rate %v", rate))
	}
	c.set(func() time.Duration { c.rate = rate; return 0 })
}

// Freeze stops the clock.
func (c *Clock) Freeze() {
	c.set(func() time.Duration { c.frozen = true; return 0 })
}

// Thaw restarts a frozen clock from the time at which it stopped, at its current rate.
func (c *Clock) Thaw() {
	c.set(func() time.Duration { c.frozen = false; return 0 })
}

// set makes a change and moves the clock by what change returns. The true time
// is read while seq is odd, when nobody else reads the clock: what the old
// setting showed until then is where the new one begins.
func (c *Clock) set(change func() (jump time.Duration)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	jump := change()
	rate := c.rate
	if c.frozen {
		rate = 0
	}

	c.control.seq.Add(1)
	mono := monotonic()
	c.control.fake.Store(c.at(mono) + int64(jump))
	c.control.mono.Store(mono)
	c.control.rate.Store(math.Float64bits(rate))
	c.control.seq.Add(1)
}

// at returns the time on the clock, in ns since 1970, when the true monotonic
// clock shows mono. It calculates as the library does, to the last bit.
func (c *Clock) at(mono int64) int64 {
	elapsed := mono - c.control.mono.Load()
	return c.control.fake.Load() + int64(float64(elapsed)*math.Float64frombits(c.control.rate.Load()))
}
