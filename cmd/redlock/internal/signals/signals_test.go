//go:build unix

package signals

import (
	"io"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/internal/testkit/await"
)

func TestASignalBecomesTheError(t *testing.T) {
	ctx, stop := Context(t.Context())
	defer stop()
	if err := Cause(ctx, io.EOF); err != io.EOF {
		t.Errorf("without a signal, Cause returned %v, want the error that it was given", err)
	}
	if err := syscall.Kill(os.Getpid(), syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	await.True(t, 20*time.Second, "the context has ended", func() bool { return ctx.Err() != nil })
	if err := Cause(ctx, ctx.Err()); err != exit.Signaled(syscall.SIGUSR1) {
		t.Errorf("after the signal, Cause returned %v, want the error for USR1", err)
	}
	if err := Cause(ctx, nil); err != nil {
		t.Errorf("for work that has succeeded, Cause returned %v, want nil", err)
	}
}

func TestAnIgnoredSignalStaysIgnored(t *testing.T) {
	signal.Ignore(syscall.SIGHUP)
	caught := make(chan os.Signal, 1)
	Notify(caught, syscall.SIGHUP)
	defer signal.Stop(caught)
	if !signal.Ignored(syscall.SIGHUP) {
		t.Error("Notify catches HUP, want it to stay ignored")
	}
}
