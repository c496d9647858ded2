package load

import (
	"testing"
	"time"

	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
)

func TestASmallRestart(t *testing.T) {
	testaid.Nightly(t, "all leases must be reclaimed before the first new lock")
	need.Installed(t, need.Redis)
	t.Parallel()
	got, err := Restart{Leases: 100, TTL: 5 * time.Second}.Run(t.Context())
	if err != nil || got.Lost > 0 || got.Resumed <= got.Settled {
		t.Errorf("%+v, error %v; want all leases renewed before the first new lock", got, err)
	}
}
