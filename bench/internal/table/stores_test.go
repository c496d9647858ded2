package table

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"example.com/redlock/bench/internal/load"
)

func TestStoresAreListedAndJudged(t *testing.T) {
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
	text := storesText(machine{}, 1, StoreRun, list)
	for _, says := range []string{
		"| PostgreSQL | 100 | 1 µs | 100 | 16 µs | 100 | 4 µs | 9.0 ms | 2 |\n",
		"of sql | at least 1 | **0.80** (0.80–0.80) | **missed** |",
		"| PostgreSQL | 2000 ms | met |\n| etcd, one member | 3000 ms | **missed** |\n",
		"of etcd | at least 1 | **0.80** (0.80–0.80) | **missed** |",
		"of zookeeper | at least 1 | **0.80** (0.80–0.80) | **missed** |",
	} {
		if !strings.Contains(text, says) {
			t.Errorf("does not say %q:\n%s", says, text)
		}
	}
}

func pageWith(t *testing.T, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestOnlyTheMarkedSectionIsRewritten(t *testing.T) {
	const before, after = "before\n" + beginMark, endMark + "after\n"
	path := pageWith(t, before+"old\n"+after)
	if err := rewriteSection(path, "new\n"); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); string(got) != before+"new\n"+after {
		t.Errorf("%q, %v", got, err)
	}
}

func TestAPageNeedsBothMarks(t *testing.T) {
	for _, text := range []string{"", beginMark, endMark, endMark + beginMark} {
		err := WriteStores(t.Context(), pageWith(t, text), 1, 0, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "has no section") {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, _, err := aroundSection("../../../docs/choosing.md"); err != nil {
		t.Error(err)
	}
}
