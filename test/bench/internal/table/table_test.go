package table

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock/test/bench/internal/load"
)

func TestEveryRunOfTheTableCanBeRun(t *testing.T) {
	wantFiveRoundsWithin(t, 15*time.Minute, sections(Run))
}

func wantFiveRoundsWithin(t *testing.T, promised time.Duration, list []section) {
	t.Helper()
	var round time.Duration
	for _, s := range list {
		for _, r := range s.rows {
			if s.onCluster {
				round += 3 * time.Second // its start
			}
			for _, c := range r.runs {
				round += estimate(c)
				if err := c.Check(); err != nil {
					t.Errorf("%s: %s: %s: Check returned %v, want no error", s.title, r.name, c.Peer, err)
				}
			}
		}
	}
	if took := 5 * round; took > promised {
		t.Errorf("five rounds take %v, more than the %v that are promised", took, promised)
	}
}

// estimate returns roughly how long a run takes.
func estimate(c load.Config) time.Duration {
	// Servers and warm-up take half a second, and 10,000 leases a second to take and release.
	overhead := time.Second/2 + time.Duration(c.Leases)*time.Second/10_000
	probe := min(20*c.Hold, time.Second/2)
	switch c.Workload {
	case load.FanOut:
		return overhead + probe + load.CallersPerSlot*c.Hold
	case load.Arrivals, load.Refusals:
		return overhead + probe + cmp.Or(c.Settle, 4*slices.Max(c.Deadlines)) + c.Duration
	}
	return overhead + c.Duration
}

// filled is the whole table, with one round in which all runs are alike but for change.
func filled(change func(load.Config, *load.Result)) []section {
	list := sections(Run)
	fill(list, change)
	return list
}

// redisPage is all that Write puts on the page.
func redisPage(list []section) string { return joinParts(redisParts(machine{}, Config{}, list)) }

func wantAll(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, says := range wanted {
		if !strings.Contains(text, says) {
			t.Fatalf("does not say %q:\n%s", says, text)
		}
	}
}

func fill(list []section, change func(load.Config, *load.Result)) {
	for _, s := range list {
		for _, r := range s.rows {
			for i, c := range r.runs {
				r.results[i] = []load.Result{{CyclesPerS: 100, LockP99Us: 100, UnlockP99Us: 100, Holding: &load.Holding{}}}
				change(c, &r.results[i][0])
			}
		}
	}
}

func TestHeldLeasesEvictionAndTheFirstLockAreShown(t *testing.T) {
	list := filled(func(c load.Config, r *load.Result) {
		r.Cores, r.MemoryMB, r.LockMaxUs = 0.5, 251, 19_000
		if c.Policy == "volatile-lru" {
			r.CyclesPerS = 80
		}
	})
	wantAll(t, redisPage(list), "| 100,000 | 0.50 | 251 | 0 |", "| **0.80** (0.80–0.80) |\n", "| redlock | **19.00** (19.00–19.00) |")
}

func TestTheSummaryHasRedsyncOnEachKindOfServers(t *testing.T) {
	list := filled(func(c load.Config, r *load.Result) {
		if c.Peer == redsync {
			r.CyclesPerS, r.LockP99Us = 25, 1000
		}
	})
	const figures = " | 100 | 100 µs | 25.0 | 1.0 ms | **4.00** (4.00–4.00) |\n"
	wantAll(t, redisSummary(list),
		"| five | own names, 1 caller"+figures,
		"| five | one name, 32 callers in 4 processes"+figures,
		"| five | one name, 32 callers that work for 20 ms between locks"+figures,
		"| one | own names, 128 callers"+figures,
		"| five, 20 ms away | own names, 1 caller"+figures,
		"| Cluster of three | own names, 1 caller"+figures,
	)
}

func TestASlowerFirstLockIsListedAndRawIsNot(t *testing.T) {
	list := filled(func(c load.Config, r *load.Result) {
		r.LockMaxUs = 2000
		switch c.Peer {
		case redsync:
			r.LockMaxUs = 1000
		case raw:
			r.CyclesPerS = 1000
		}
	})
	const want = "* The first lock on an empty server, one node: redsync needs 0.50 times our time.\n"
	if got := slowerList(list); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTheDocumentSaysWhatIsSlower(t *testing.T) {
	peers := func(rate, p99 float64) row {
		r := on(time.Second, "1 goroutine", load.Config{Workload: load.Solo, C: 1}, ours, redsync)
		for round := range 3 {
			noise := float64(1 + round)
			r.results[0] = append(r.results[0], load.Result{CyclesPerS: 100 * noise, LockP99Us: 50 * noise})
			r.results[1] = append(r.results[1], load.Result{CyclesPerS: rate * noise, LockP99Us: p99 * noise})
		}
		return r
	}
	faster := redisPage([]section{{title: "Own names", rows: []row{peers(40, 100)}}})
	if !strings.Contains(faster, "no other lock in these tables") || !strings.Contains(faster, "**2.50** (2.50–2.50) | **2.00**") {
		t.Errorf("2.5 times the rate at half the p99 gives:\n%s", faster)
	}
	slower := redisPage([]section{{title: "Own names", rows: []row{peers(200, 25)}}})
	for _, says := range []string{"0.50 times the rate of redsync", "lock p99 2.00 times as high as with redsync"} {
		if !strings.Contains(slower, says) {
			t.Errorf("does not say %q:\n%s", says, slower)
		}
	}
}

func TestTheFrozenCaseIsComparedWithItself(t *testing.T) {
	r := frozen(time.Second, "1 goroutine", load.Config{Workload: load.Solo, C: 1}, []int{1, 2}, ours, redsync)
	for i := range r.runs {
		k := float64(i % 3)
		r.results[i] = []load.Result{{CyclesPerS: 100 - 20*k, LockP99Us: 100 + 30*k, UnlockP99Us: 100 + 60*k}}
	}
	text := redisPage([]section{{about: frozenNodes, rows: []row{r}}})
	for _, says := range []string{
		"| **0.80** (0.80–0.80) | **1.30** (1.30–1.30) | **1.60** (1.60–1.60) |",
		"| **0.60** (0.60–0.60) | **1.60** (1.60–1.60) | **2.20** (2.20–2.20) |",
	} {
		if strings.Count(text, says) != 2 {
			t.Errorf("does not say %q of both locks:\n%s", says, text)
		}
	}
}

func TestTablesHaveAsManyFieldsInEachLine(t *testing.T) {
	wantEvenTables(t, redisPage(filled(func(load.Config, *load.Result) {})))
}

// wantEvenTables finds a line with more or fewer fields than its table, which would lose a field when it is shown.
func wantEvenTables(t *testing.T, page string) {
	t.Helper()
	fields := 0
	for line := range strings.Lines(page) {
		n := strings.Count(line, "|")
		if n > 0 && fields > 0 && n != fields {
			t.Errorf("%d fields in place of %d: %s", n, fields, line)
		}
		fields = n
	}
}

func TestMedian(t *testing.T) {
	list := []float64{5, 1, 3}
	if m := median(list); m != 3 || !slices.Equal(list, []float64{5, 1, 3}) {
		t.Errorf("median %v of %v", m, list)
	}
	if m := median([]float64{1, 2, 3, 10}); m != 2.5 {
		t.Errorf("median of four is %v", m)
	}
	if m := median(nil); m != 0 {
		t.Errorf("median of none is %v", m)
	}
}
