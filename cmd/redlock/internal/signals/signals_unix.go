//go:build unix

package signals

import (
	"os"

	"golang.org/x/sys/unix"
)

// Ending end a process that does not catch them.
var Ending = []os.Signal{unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT, unix.SIGUSR1, unix.SIGUSR2}
