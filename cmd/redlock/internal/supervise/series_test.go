//go:build linux

package supervise

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"golang.org/x/sys/unix"
)

// seriesRounds is how often the helper "series" runs each kind of command.
const seriesRounds = 5

// superviseSeries is the helper "series". It supervises one command after another. In each round it
// prints which signals a command ignores, and how many descriptors and goroutines this process has.
func superviseSeries() {
	debug.SetGCPercent(-1) // a finalizer would close a forgotten file
	// A child that outlives all commands, as one that a shell has left before its exec.
	if _, err := fork("/bin/sh", []string{"sh", "-c", "exec sleep 1000 >&- 2>&-"}, os.Environ(), sysProcAttr()); err != nil {
		panic(err)
	}
	for range seriesRounds {
		superviseOnce("/bin/sh", "grep SigIgn /proc/self/status", false)
		superviseOnce("/bin/sh", "sleep 1000 & wait", true)
		superviseOnce("/bin/sh", "sleep 0.1 &", false)
		superviseOnce("/no/such/program", "", false)
		files, _ := os.ReadDir("/proc/self/fd")
		fmt.Println("files:", len(files))
	}
	// One that was told to end may not have ended yet, so the count is not exact.
	fmt.Println("goroutines pile up:", runtime.NumGoroutine() > 4+seriesRounds/2)
}

// superviseOnce runs a script to its end. If lost is true, its lease has ended by the time that it runs.
func superviseOnce(shell, script string, lost bool) {
	ctx, lose := context.WithCancelCause(context.Background())
	defer lose(nil)
	s, err := Start(Job{
		Path:     shell,
		Args:     []string{"sh", "-c", script},
		Env:      os.Environ(),
		Lease:    fixedLease{ctx, time.Now().Add(time.Hour)},
		Signals:  make(chan os.Signal, 16),
		IsReload: func(os.Signal) bool { return false },
		Log:      slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return
	}
	defer s.Close()
	if lost {
		lose(redlock.ErrLost)
	}
	_, _ = s.Wait()
}

func TestEachCommandOfASeriesIsLikeTheFirst(t *testing.T) {
	t.Parallel()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), helperEnv+"=series", exitAtOnce)
	cmd.SysProcAttr = &unix.SysProcAttr{Setsid: true} // away from the terminal of the test
	out, err := cmd.CombinedOutput()
	lines := strings.SplitAfter(string(out), "\n")
	if err != nil || len(lines) < 2 {
		t.Fatalf("the helper returned %v and printed %q, want success and at least one line", err, out)
	}
	if want := strings.Repeat(lines[0]+lines[1], seriesRounds) + "goroutines pile up: false\n"; string(out) != want {
		t.Errorf("got\n%swant\n%s", out, want)
	}
}
