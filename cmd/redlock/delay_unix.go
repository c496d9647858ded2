//go:build unix

package main

import (
	"os"
	"os/signal"
	"time"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/signals"
	"golang.org/x/sys/unix"
)

// delayStart waits, then replaces this process by the server, so that whoever
// started us has the server itself under the process id that it knows. It
// returns only if there is no server.
func (a *app) delayStart(d delay, argv []string) error {
	path, err := findCommand(argv[0])
	if err != nil {
		return err // before the wait
	}
	caught := make(chan os.Signal, 1)
	signals.Notify(caught, signals.Ending...)
	a.log.Warn("delaying", "server", path, "max_ttl", d.maxTTL, "wait", d.wait,
		"because", "a lock that it granted before it went down may last so long")
	timer := time.NewTimer(d.wait) // monotonic, whatever happens to the wall clock
	defer timer.Stop()
	select {
	case sig := <-caught:
		return exit.Signaled(sig.(unix.Signal))
	case <-timer.C:
	}
	signal.Stop(caught) // from here on a signal ends us as it ends others
	select {
	case sig := <-caught: // one that came just before, and would be lost
		return exit.Signaled(sig.(unix.Signal))
	default:
	}
	a.log.Info("starting", "server", path)
	a.console.FlushWithin(time.Second) // afterwards there is nobody to write it
	return startError(argv[0], unix.Exec(path, argv, a.env))
}
