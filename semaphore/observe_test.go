package semaphore_test

import (
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
)

func TestTheObserverAndTheLogSeeEachCallerOnce(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		var (
			mu   sync.Mutex
			seen = make(map[string]int)
			log  testaid.Buffer
		)
		lk, _ := connect.open(t, redlock.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), Observer: func(e redlock.Event) {
			mu.Lock()
			defer mu.Unlock()
			if renewal := e.Name == "x" && e.Kind == redlock.EventExtended; e.Name != "" && !renewal {
				seen[e.Name+" "+string(e.Kind)]++
			}
		}})
		wantNew := func(want map[string]int) {
			t.Helper()
			mu.Lock()
			defer mu.Unlock()
			if !maps.Equal(seen, want) {
				t.Errorf("the events are %v, want %v", seen, want)
			}
			clear(seen)
		}
		s := mustNew(t, lk, 3)
		slots := fill(t, s, 3)
		wantNew(map[string]int{"x acquiring": 3, "x acquired": 3})

		_, _ = s.TryAcquire(t.Context(), nil)
		wantNew(map[string]int{"x acquiring": 1, "x acquire failed": 1})

		first := queueUp(t, s)
		queueUp(t, s)
		time.Sleep(10 * time.Second)
		synctest.Wait()
		wantNew(map[string]int{"x acquiring": 2})
		if got := log.String(); strings.Count(got, "waiting") != 1 || !strings.Contains(got, "name=x\n") {
			t.Errorf("the log is %q, want one message about waiting, with name=x", got)
		}

		must(t, slots[2].Release(t.Context()))
		must(t, <-first)
		wantNew(map[string]int{"x released": 1, "x acquired": 1})

		_, err := lk.Acquire(slots[0].Context(), "within", nil)
		must(t, err)
		wantNew(map[string]int{"within acquiring": 1, "within acquired": 1})
	})
}
