//go:build unix

package load

import (
	"runtime"
	"syscall"
	"time"
)

// usage is the processor time that this process has used, and the most bytes that it has had
// resident.
func usage() (cpu time.Duration, memory float64) {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // only bad arguments make it fail
	memory = float64(u.Maxrss)
	if runtime.GOOS != "darwin" { // the others count KiB
		memory *= 1024
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), memory
}
