package hostclock

import (
	"os"
	"regexp"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// uptime returns the name of this run of the machine and the milliseconds since its start, or zero values.
func uptime() (boot string, millis int64) {
	var now unix.Timespec
	if bootID() == "" || unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) != nil {
		return "", 0
	}
	return bootID(), time.Duration(now.Nano()).Milliseconds()
}

// bootID returns the first digits of the kernel's random boot id, or "" if a sandbox hides it. Eight digits are enough,
// because a collision is unlikely, and could admit a second holder only after a jump of the server's clock.
var bootID = sync.OnceValue(func() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return string(regexp.MustCompile(`^[0-9a-f]{8}`).Find(id))
})
