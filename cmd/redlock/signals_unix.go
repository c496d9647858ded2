//go:build unix

package main

import (
	"os"

	"golang.org/x/sys/unix"
)

// endSignals end a process that does not catch them.
var endSignals = []os.Signal{unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT, unix.SIGUSR1, unix.SIGUSR2}

// isReload reports whether sig is meant for the command alone. It ends nothing else then.
func (p plan) isReload(sig os.Signal) bool {
	return p.signalMain && (sig == unix.SIGHUP || sig == unix.SIGUSR1 || sig == unix.SIGUSR2)
}
