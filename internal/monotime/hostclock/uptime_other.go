//go:build !linux

package hostclock

// uptime returns zero values, because only Linux is known to name each run of the machine.
func uptime() (boot string, millis int64) { return "", 0 }
