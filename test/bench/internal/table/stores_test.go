package table

import (
	"strings"
	"testing"
	"time"

	"example.com/redlock/test/bench/internal/load"
)

func TestStoresAreListedAndCompared(t *testing.T) {
	var list []section
	for _, s := range setups {
		list = append(list, s.section(nil, StoreRun))
	}
	fill(list, func(c load.Config, r *load.Result) {
		if err := c.Check(); err != nil {
			t.Errorf("%s on %s: %v", c.Peer, c.Store, err)
		}
		r.HoldUs, r.LockP99Us = c.Hold.Microseconds(), float64(c.C)
		if c.Peer != ours {
			r.CyclesPerS, r.Errors = 125, 1
		}
	})
	list[2].listed, list[3].listed = []time.Duration{2 * time.Second}, []time.Duration{3 * time.Second}
	page := joinParts(storesParts(machine{}, Config{}, list))
	wantAll(t, page,
		"| PostgreSQL | 100 | 1 µs | 100 | 16 µs | 100 | 4 µs | 9.0 ms | 5 |\n",
		"| PostgreSQL | 1 caller | advisory | 125 | **0.80** (0.80–0.80) |\n| PostgreSQL | 16 callers | advisory |",
		"* PostgreSQL, one name: 0.80 times the rate of advisory.\n",
		"| baseline | its locks/s | ours ÷ its rate |\n|---|---|---|---:|---:|\n| PostgreSQL | 1 caller | sql | 125 | **0.80** (0.80–0.80) |\n",
		"* etcd, three members, one name: 0.80 times the rate of etcd.\n",
		"| PostgreSQL | 2000 ms |\n| etcd, one member | 3000 ms |\n",
	)
	if n := strings.Count(page, "sql"); n != 2 {
		t.Errorf("sql is named %d times, want only its two rows as a baseline:\n%s", n, page)
	}
}
