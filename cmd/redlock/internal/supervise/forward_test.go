//go:build linux

package supervise

import (
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestARepeatedSignalIsForwardedOnce(t *testing.T) {
	const soon, later = 99 * time.Millisecond, 100 * time.Millisecond
	for _, c := range []struct {
		first, second unix.Signal
		gap           time.Duration
		want          int
	}{
		{unix.SIGTERM, unix.SIGTERM, soon, 1},
		{unix.SIGINT, unix.SIGINT, soon, 1},
		{unix.SIGHUP, unix.SIGHUP, soon, 1},
		{unix.SIGINT, unix.SIGINT, later, 2},
		{unix.SIGINT, unix.SIGTERM, 0, 2},
		{unix.SIGUSR1, unix.SIGUSR1, 0, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			sent := 0
			// Each signal begins with this question. The answer keeps it from reaching a real process.
			hasGroup := func() bool { sent++; return false }
			s := &Supervisor{
				job:         Job{IsReload: func(os.Signal) bool { return false }, Log: slog.New(slog.DiscardHandler)},
				child:       &child{processTree: processTree{hasGroup: hasGroup}},
				forwardedAt: map[unix.Signal]time.Time{},
			}
			_ = s.handleSignal(c.first)
			time.Sleep(c.gap)
			_ = s.handleSignal(c.second)
			if sent != c.want {
				t.Errorf("%v, and %v after %v: %d were forwarded, want %d", c.first, c.second, c.gap, sent, c.want)
			}
		})
	}
}
