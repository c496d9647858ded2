package monitor

import (
	"context"
	"fmt"
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/semaphore"
)

func TestTheFilterFindsEveryTextOfARow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		skipTo2026()
		f := newFixture(t, 3, redlock.Options{})
		slots := f.holdSlots(8)
		f.background(func(ctx context.Context) { _, _ = slots.Acquire(ctx, &semaphore.Options{Owner: "ann"}) })
		f.acquire("deploy", redlock.AcquireOptions{})
		for i := range 7 {
			f.wait("deploy", fmt.Sprint("waiter-", i))
			f.acquire("read", redlock.AcquireOptions{Mode: redlock.Shared, Owner: fmt.Sprint("reader-", i)})
		}
		f.must(f.acquire("nightly", redlock.AcquireOptions{MinHold: time.Hour}).Release(t.Context()))
		f.Nodes[0].Set("redlock:{endless}", "junk", 0)
		f.start()
		time.Sleep(2 * soon)
		synctest.Wait()

		f.want("/?q=slots", "1 of 5 locks", "8 slots taken")
		rows := regexp.MustCompile(`(?s)<tr data-key="[^"]*"[^>]*>.*?</tr>`).FindAllString(f.get("/"), -1)
		if len(rows) < 5 {
			t.Fatalf("the rows are %q, want at least 5", rows)
		}
		for _, row := range rows {
			start := row[:strings.Index(row, ">")]
			for _, text := range regexp.MustCompile(`<[^>]*>`).Split(row, -1) {
				if !strings.Contains(f.get("/?q="+url.QueryEscape(html.UnescapeString(text))), start) {
					t.Errorf("the filter %q does not find the row that shows it, %s>", text, start)
				}
			}
		}
	})
}

func TestARowShowsWhatTheFilterHasFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.holdSlots(7)
		last := f.acquire("import#7", redlock.AcquireOptions{})
		f.acquire("deploy", redlock.AcquireOptions{})
		for i := 1; i <= 9; i++ {
			f.wait("deploy", fmt.Sprint("waiter-", i))
			f.acquire("read", redlock.AcquireOptions{Mode: redlock.Shared, Owner: fmt.Sprint("reader-", i)})
			time.Sleep(time.Second)
		}
		f.start()
		time.Sleep(soon)
		f.want("/?q=waiter-8", `<li value="8">waiter-8, for`, "waiter-5", "-waiter-7", "and 3 more")
		f.want("/?q=reader-8", "reader-8</bdi></li></ul><details", ">5 more</summary>")
		f.want("/?q="+last.Token().String(), "import#7", "token "+last.Token().String())
	})
}

func TestTheFilterFindsASemaphoreWithOneHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.holdSlots(1)
		f.start()
		time.Sleep(soon)
		f.want("/?q=slots", "1 slot taken")
	})
}
