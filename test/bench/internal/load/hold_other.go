//go:build unix && !linux

package load

import "time"

// hold spends the time for which a lock is held, if not as exactly as on Linux.
func hold(d time.Duration) { time.Sleep(d) }
