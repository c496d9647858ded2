package table

import (
	"strings"
	"testing"
	"time"

	"example.com/redlock/test/bench/internal/load"
)

func TestTheHeadlineCanBeRunInItsTime(t *testing.T) {
	wantFiveRoundsWithin(t, 5*time.Minute, headlineSections(Run))
}

func TestTheHeadlineNamesTheBestPeerAtEachLoad(t *testing.T) {
	list := headlineSections(Run)
	fill(list, func(c load.Config, r *load.Result) {
		switch {
		case c.Peer == ours:
		case c.Peer == redsync:
			r.CyclesPerS = 0
		case c.Peer == redislock && c.C == 1:
			r.CyclesPerS, r.LockP99Us = 200, 50
		case c.Peer == redsyncRueidis:
			r.CyclesPerS = 50
		default:
			r.CyclesPerS = 25
		}
	})
	page := joinParts(headlineParts(machine{}, Config{}, list))
	wantAll(t, page,
		"| one Redis, 1 caller | 100 | 100 µs | redislock | 200 | 50 µs | **0.50** (0.50–0.50) |\n",
		"| one Redis, 128 callers | 100 | 100 µs | redsync-rueidis | 50.0 | 100 µs | **2.00** (2.00–2.00) |\n",
		"| one Redis, 16 callers | rueidislock | 25.0 |",
		"* `Do` on one Redis, 1 caller: 0.50 times the rate of redislock.\n",
		"* `Do` on one Redis, 1 caller: p99 2.00 times as high as with redislock.\n",
	)
	if n := strings.Count(page, "\n* "); n != 4 { // the rate and the p99, on one Redis and on the Cluster
		t.Errorf("%d figures are listed as worse, want 4:\n%s", n, page)
	}
	wantEvenTables(t, page)
}
