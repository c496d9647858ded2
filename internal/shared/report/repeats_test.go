package report

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/testutil/testaid"
)

// withLog runs test under a fake clock. lines returns what was logged since its last call.
func withLog(t *testing.T, test func(t *testing.T, r *Reporter, lines func() []string)) {
	synctest.Test(t, func(t *testing.T) {
		var out testaid.Buffer
		onlyText := func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
				return slog.Attr{}
			}
			return a
		}
		read := 0
		test(t, New(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{ReplaceAttr: onlyText})), nil), func() []string {
			synctest.Wait()
			text := out.String()[read:]
			read += len(text)
			return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
		})
	})
}

func wantLines(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRepeatsAreSummarizedWhenTheyStop(t *testing.T) {
	withLog(t, func(t *testing.T, r *Reporter, lines func() []string) {
		for i := range 2000 {
			r.Logger.Info("waiting", "name", i)
		}
		wantLines(t, lines(), "msg=waiting name=0")
		time.Sleep(2 * checkInterval)
		wantLines(t, lines(), "msg=waiting name=1999 repeats=1999")
		r.Logger.Info("waiting", "name", "next")
		wantLines(t, lines(), "msg=waiting name=next")
		time.Sleep(time.Hour)
		wantLines(t, lines())
	})
}

func TestTheLastLineOfAFlappingNodeIsItsState(t *testing.T) {
	withLog(t, func(t *testing.T, r *Reporter, lines func() []string) {
		for range 100 {
			r.Logger.Warn("down", "node", "a")
			r.Logger.Info("up", "node", "a")
			time.Sleep(100 * time.Millisecond)
		}
		r.Logger.Warn("down", "node", "a")
		r.Logger.Warn("down", "node", "b")
		wantLines(t, lines(), "msg=down node=a", "msg=up node=a", "msg=down node=b")
		time.Sleep(2 * checkInterval)
		wantLines(t, lines(), "msg=up node=a repeats=99", "msg=down node=a repeats=100")
	})
}

func TestASecondOutageIsLoggedAtOnce(t *testing.T) {
	withLog(t, func(t *testing.T, r *Reporter, lines func() []string) {
		for outage := range 10 {
			r.Logger.Warn("down", "node", "a")
			if got := lines(); (len(got) == 1) != (outage < maxNodeLines) {
				t.Errorf("outage %d: got %q, want one line for each of the first %d outages only", outage, got, maxNodeLines)
			}
			time.Sleep(2 * time.Second)
		}
	})
}

func TestRemindersBackOffExponentially(t *testing.T) {
	withLog(t, func(t *testing.T, r *Reporter, lines func() []string) {
		var minutes []int
		for second := range 3600 {
			r.Logger.Info("waiting")
			if len(lines()) > 0 {
				minutes = append(minutes, second/60)
			}
			time.Sleep(time.Second)
		}
		if want := []int{0, 1, 3, 7, 15, 25, 35, 45, 55}; !slices.Equal(minutes, want) {
			t.Errorf("logged in the minutes %v, want %v", minutes, want)
		}
	})
}

func TestTheFirstWaitsForHoldersAreLoggedIndividually(t *testing.T) {
	withLog(t, func(t *testing.T, r *Reporter, lines func() []string) {
		for i := range 100 {
			r.Logger.Info("waiting", "name", i, "held_by", "ann")
		}
		r.Logger.Info("waiting", "reason", "outage")
		got := lines()
		if len(got) != maxHolderLines+1 || !strings.Contains(got[maxHolderLines], "outage") {
			t.Errorf("got %q, want %d lines about holders and then one about the outage", got, maxHolderLines)
		}
		r.Flush(t.Context())
		wantLines(t, lines(), fmt.Sprint("msg=waiting name=99 held_by=ann repeats=", 100-maxHolderLines))
	})
}
