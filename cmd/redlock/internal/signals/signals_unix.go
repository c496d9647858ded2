//go:build unix

package signals

import (
	"os"

	"golang.org/x/sys/unix"
)

// Ending are the signals that end a process which does not catch them.
var Ending = []os.Signal{unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT, unix.SIGUSR1, unix.SIGUSR2}

// IsReload reports whether sig is one of those by which servers are told to reload.
func IsReload(sig os.Signal) bool {
	return sig == unix.SIGHUP || sig == unix.SIGUSR1 || sig == unix.SIGUSR2
}
