//go:build linux

package compat

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/every"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// shareSlots has both versions count each other's slots, and wait for them in one queue.
func (v versions) shareSlots(t *testing.T) {
	holder0, token0 := v.first.Hold(t, "--slots", "1", "import")
	holder1, token1 := v.second.Hold(t, "-n", "--slots", "2", "import")
	v.second.Want(t, exitHeld, "run", "-n", "--slots", "2", "import", "true")
	want := []cliproc.Lock{
		{Name: "import#0", Owner: "ann", Held: true, Token: token0},
		{Name: "import#1", Owner: "ann", Held: true, Token: token1},
	}
	if got := status(t, v.second, "import").Slots; !slices.Equal(got, want) {
		t.Errorf("the slots are\n%+v, want\n%+v", got, want)
	}

	early := v.first.Queue(t, "--owner", "bob", "--slots", "2", "import")
	awaitQueue(t, v.second, "import", "bob")
	late := v.second.Queue(t, "--owner", "cy", "--slots", "2", "import")
	awaitQueue(t, v.first, "import", "bob", "cy")
	holder1.Signal(syscall.SIGTERM)
	cliproc.WantGrowth(t, token1, cliproc.Token(t, early.Line()))
	holder0.Signal(syscall.SIGTERM)
	cliproc.WantGrowth(t, token0, cliproc.Token(t, late.Line()))
}

// resolveDeadlock has each version hold one of two slots and wait for another. The first gives up,
// which it does only if it understands the marker that the second has set on its slot.
func (v versions) resolveDeadlock(t *testing.T) {
	proceed := filepath.Join(t.TempDir(), "proceed")
	nest := func(c cliproc.Client) *cliproc.Process {
		const script = `echo holding; until [ -e "$0" ]; do sleep 0.1; done; exec "$@"`
		p := c.Start(t, "run", "--slots", "2", "nested", "sh", "-c", script, proceed, c.Path, "run", "--slots", "2", "nested", "true")
		p.Line()
		return p
	}
	inSlot0, inSlot1 := nest(v.first), nest(v.second)
	writeText(t, proceed, "")
	inSlot0.WantExit(exitUsage)
	inSlot1.WantExit(0)
}

// sharePeriods has one version skip a period that the other has used, and run one that the other has freed.
func (v versions) sharePeriods(t *testing.T) {
	interval := "--every=12h"
	if p, _ := every.PeriodAt(every.Interval(12*time.Hour), time.Now()); time.Until(p.End) < 10*time.Minute {
		interval = "--every=11h30m" // the test must stay within one period
	}
	token := v.first.TakesAfter(t, 0, interval, "nightly")
	v.second.Want(t, 0, "run", interval, "nightly", "false")
	v.second.BreakHeld(t, "nightly")
	v.first.Want(t, 1, "run", interval, "--retry-failed", "nightly", "false")
	token = v.second.TakesAfter(t, token, interval, "nightly")

	v.second.BreakHeld(t, "nightly")
	v.first.TakesAfter(t, token, interval, "--retry-failed", "nightly")
	v.second.Want(t, 0, "run", interval, "nightly", "false")
}

// shareSchedules has the second version take over from the first one's failed run, and the first skip
// the period in which the second has succeeded. The hold lasts for months.
func (v versions) shareSchedules(t *testing.T) {
	schedule := farSchedule()
	holder, token := v.first.Hold(t, schedule, "--ttl", shortTTL, "--retry-failed", "yearly")
	v.second.Want(t, 0, "run", schedule, "yearly", "false")
	waiter := v.second.Start(t, "run", "--json", schedule, "--retry-failed", "-w", "1m", "yearly", "printenv", "REDLOCK_FENCE")
	waiter.AwaitEvent("waiting")
	holder.Signal(syscall.SIGTERM)
	cliproc.WantGrowth(t, token, cliproc.Token(t, waiter.Line()))
	waiter.WantExit(0)

	v.first.Want(t, 0, "run", schedule, "yearly", "false")
	if left := time.Duration(status(t, v.first, "yearly").RemainingMS) * time.Millisecond; left < 100*24*time.Hour {
		t.Errorf("the period is reserved for only %v", left)
	}
	v.first.BreakHeld(t, "yearly")
	v.second.Want(t, 1, "run", schedule, "yearly", "false")
}

// reportFailedRuns has the second version start in a period whose run by the first has failed or was killed. It
// must report that run instead of repeating it, until a break frees the period.
func (v versions) reportFailedRuns(t *testing.T) {
	yearly := farSchedule()
	v.first.Want(t, 1, "run", yearly, "failed", "false")
	holder, _ := v.first.Hold(t, yearly, "--ttl", shortTTL, "killed")
	holder.Signal(syscall.SIGKILL)
	for _, name := range []string{"failed", "killed"} {
		says(t, v.second, exitHeld, `"event":"unfinished"`, "run", "--json", yearly, name, "true")
		v.second.BreakHeld(t, name)
		v.second.TakesAfter(t, 0, yearly, name)
		v.first.Want(t, 0, "run", yearly, name, "false")
	}
}

// TestNextPeriodUnderBothVersions checks on each store that a failed run of one version does not cost the other its next period.
func TestNextPeriodUnderBothVersions(t *testing.T) {
	testaid.Nightly(t, "each start must fall within its period of a few seconds")
	old, current := latest.command(t), today(t)
	latest.forEachStore(t, func(t *testing.T, st store) {
		if st.name == zooKeeper.name {
			t.Skip("ZooKeeper has no periods")
		}
		s := st.start(t)
		t.Run("old first", newVersions(t, s, old, current).runAfterFailedPeriod)
		t.Run("new first", newVersions(t, s, current, old).runAfterFailedPeriod)
	})
}

// runAfterFailedPeriod has the second version run a job whose run by the first has failed in the period before.
func (v versions) runAfterFailedPeriod(t *testing.T) {
	const seconds = 6
	often := fmt.Sprintf("--schedule=*/%d * * * * *", seconds)
	for _, c := range []cliproc.Client{v.first, v.second} {
		tick := every.Interval(seconds * time.Second).Next(time.Now().Add(time.Second))
		await.True(t, patience, "the job is due", func() bool { return time.Now().After(tick) })
		c.Want(t, 3, "run", often, "--ttl", shortTTL, "often", "sh", "-c", "exit 3")
	}
}

// farSchedule returns the flag for a schedule whose ticks are months away, so that no period ends during a test.
func farSchedule() string {
	return fmt.Sprintf("--schedule=CRON_TZ=UTC 0 0 1 %d *", (time.Now().Month()+5)%12+1)
}

// takeTurnsLeading moves the lead to the second version by a break, and back by a signal.
func (v versions) takeTurnsLeading(t *testing.T) {
	lead := func(c cliproc.Client, owner string) *cliproc.Process {
		return c.Start(t, "lead", "--json", "--ttl", shortTTL, "--owner", owner, "scheduler", "-c", "echo $REDLOCK_FENCE; exec sleep 1000")
	}
	leader := lead(v.first, "ann")
	firstTerm := cliproc.Token(t, leader.Line())
	standby := lead(v.second, "bob")
	// The first such event names no owner if the connection is slow.
	await.True(t, patience, "the standby waits for ann", func() bool {
		return slices.ContainsFunc(standby.Events(), func(e cliproc.Event) bool { return e.Event == "waiting" && e.Owner == "ann" })
	})
	awaitQueue(t, v.first, "scheduler", "bob")

	v.second.BreakHeld(t, "scheduler")
	leader.AwaitEvent("lost")
	secondTerm := cliproc.Token(t, standby.Line())
	cliproc.WantGrowth(t, firstTerm, secondTerm)

	standby.Signal(syscall.SIGTERM)
	standby.WantExit(128 + int(syscall.SIGTERM))
	cliproc.WantGrowth(t, secondTerm, cliproc.Token(t, leader.Line()))
}

// keepMetrics finds each series of the first version's monitor in the second's, because alerts and
// dashboards are written against them.
func (v versions) keepMetrics(t *testing.T) {
	v.first.Hold(t, "job")
	released, current := startMonitor(t, v.first), startMonitor(t, v.second)
	// A series appears when its poll has first ended, and the polls run independently.
	polls := []string{"redlock_store_available", "redlock_store_waiters"}
	for _, poll := range []string{"nodes", "doctor", "locks", "waiters"} {
		polls = append(polls, `redlock_store_poll_age_seconds{poll="`+poll+`"}`)
	}
	awaitSeries(t, released, polls)
	awaitSeries(t, current, scrapeSeries(t, released))
}

// startMonitor starts a monitor, and returns the URL of its metrics.
func startMonitor(t *testing.T, c cliproc.Client) string {
	started := cliproc.Decode[struct {
		URL string `json:"url"`
	}](t, c.Start(t, "monitor", "--json", "--listen", "127.0.0.1:0").Line())
	return strings.TrimSuffix(started.URL, "/") + "/metrics"
}

func awaitSeries(t *testing.T, url string, want []string) {
	t.Helper()
	for _, series := range want {
		await.True(t, patience, "the monitor serves "+series, func() bool { return slices.Contains(scrapeSeries(t, url), series) })
	}
}

var ourSeries = regexp.MustCompile(`(?m)^redlock_\S+`)

// scrapeSeries returns the names and labels that a monitor serves.
func scrapeSeries(t *testing.T, url string) []string {
	response, err := http.Get(url)
	fixture.Must(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	fixture.Must(t, err)
	return ourSeries.FindAllString(string(page), -1)
}
