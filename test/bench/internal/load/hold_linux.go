package load

import (
	"errors"
	"syscall"
	"time"
)

// hold spends the time for which a lock is held. It blocks its thread: the timers of the
// Go runtime count whole milliseconds again from whatever happens in the process, so that
// a time.Sleep of 1 ms took 1.06 ms where nothing else did, and up to 1.8 ms for a lock
// whose waiters have something to do meanwhile.
func hold(d time.Duration) {
	left := syscall.NsecToTimespec(d.Nanoseconds())
	for errors.Is(syscall.Nanosleep(&left, &left), syscall.EINTR) {
	}
}
