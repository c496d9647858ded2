package integration

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/test/internal/replay"
)

// Faults: F91.
func TestAServerWhoseInfoLacksAFieldIsUnfit(t *testing.T) {
	t.Parallel()
	rs := start(t, 1, "--maxmemory", "1gb", "--maxmemory-policy", "volatile-lru")
	for _, field := range []string{"run_id", "role", "master_replid", "evicted_keys"} {
		hidden := regexp.MustCompile(`(?m)^` + field + `:`)
		hide := func(command []string, next replay.Handler) string { // the length of the reply stays the same
			return hidden.ReplaceAllString(next(command), strings.ToUpper(field)+":")
		}
		lk, err := redlock.Open(t.Context(), []string{replay.Start(t, rs.Servers[0].Addr(), hide)}, &redlock.Options{Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		names := func(err error) bool {
			e, ok := errors.AsType[*redlock.UnfitError](err)
			return ok && e.Reason == backend.UnfitInfo && strings.Contains(e.Text, field+",") && strings.Contains(e.Text, "--best-effort")
		}
		if _, err := initNodes(t, lk, nil); !names(err) {
			t.Errorf("%s: init: %v", field, err)
		}
		if _, err := lk.Acquire(t.Context(), "x", nil); !names(err) {
			t.Errorf("%s: acquire: %v", field, err)
		}
		wantFinding(t, lk, "that INFO lacks "+field, func(f redlock.Finding) bool { return names(f.Err) })
		closeLocker(t, lk)
	}
}
