package hostclock

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// timeAsleep compares CLOCK_BOOTTIME, which counts while the machine is
// suspended, with CLOCK_MONOTONIC, which does not. Neither is moved by whoever
// sets the wall clock.
//
// That takes two system calls, and a busy client asks for every answer. So a result is used again
// for a millisecond, if neither the monotonic clock nor the wall clock has gone further. A
// suspension moves the wall clock, and both are read without a system call.
func timeAsleep() func() time.Duration {
	type reading struct {
		at     time.Time
		asleep time.Duration
	}
	var last atomic.Pointer[reading]
	return func() time.Duration {
		now := time.Now()
		if r := last.Load(); r != nil && max(now.Sub(r.at), now.Round(0).Sub(r.at).Abs()) < time.Millisecond {
			return r.asleep
		}
		var boot, mono unix.Timespec
		if unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot) != nil ||
			unix.ClockGettime(unix.CLOCK_MONOTONIC, &mono) != nil {
			return 0
		}
		r := &reading{now, time.Duration(boot.Nano() - mono.Nano())}
		last.Store(r)
		return r.asleep
	}
}
