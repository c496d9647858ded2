// Package signals catches the signals that would end the command while it may hold a lock.
//
// signals.go catches them. signals_unix.go and signals_other.go say which signals a system has.
package signals

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"example.com/redlock/cmd/redlock/internal/exit"
)

// Context returns a context that ends, with cause signalled, at a signal
// that ends a process.
func Context(parent context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(parent)
	caught := make(chan os.Signal, 1)
	Notify(caught, Ending...)
	stopped := make(chan struct{})
	go func() {
		select {
		case sig := <-caught:
			cancel(exit.Signaled(sig.(syscall.Signal)))
		case <-stopped:
		}
	}()
	return ctx, func() {
		signal.Stop(caught)
		close(stopped)
		cancel(nil)
	}
}

// Cause returns err, or the signal that was behind it.
func Cause(ctx context.Context, err error) error {
	if sig, ok := errors.AsType[exit.Signaled](context.Cause(ctx)); ok && err != nil {
		return sig
	}
	return err
}

// Notify is signal.Notify without the signals that whoever started us wants
// ignored, as nohup(1) does with HUP.
func Notify(c chan<- os.Signal, signals ...os.Signal) {
	for _, sig := range signals {
		if !signal.Ignored(sig) {
			signal.Notify(c, sig)
		}
	}
}

// SurviveBrokenPipes turns the death by writing to a reader that has gone away
// into an error of the write: we have a lock to give back.
func SurviveBrokenPipes() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
}

// IsEnding reports whether sig is one of Ending.
func IsEnding(sig os.Signal) bool { return slices.Contains(Ending, sig) }
