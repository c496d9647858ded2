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

// Context returns a context that ends at one of Ending, with an exit.Signaled as its cause. The
// function that it returns stops catching the signals.
func Context(parent context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(parent)
	caught := make(chan os.Signal, 1)
	Notify(caught, Ending...)
	go func() {
		select {
		case sig := <-caught:
			cancel(exit.Signaled(sig.(syscall.Signal)))
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		signal.Stop(caught)
		cancel(nil)
	}
}

// Cause returns the signal that has ended ctx in place of err. Without such a signal it returns err.
func Cause(ctx context.Context, err error) error {
	if sig, ok := errors.AsType[exit.Signaled](context.Cause(ctx)); ok && err != nil {
		return sig
	}
	return err
}

// Notify is signal.Notify, but leaves alone the signals that our parent has set to be ignored, as
// nohup(1) does with HUP.
func Notify(c chan<- os.Signal, signals ...os.Signal) {
	for _, sig := range signals {
		if !signal.Ignored(sig) {
			signal.Notify(c, sig)
		}
	}
}

// SurviveBrokenPipes makes a write to a closed pipe return an error instead of killing the process, which still has a
// lock to release.
func SurviveBrokenPipes() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
}

// IsEnding reports whether sig is one of Ending.
func IsEnding(sig os.Signal) bool { return slices.Contains(Ending, sig) }
