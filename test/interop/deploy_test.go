package interop

import (
	"context"
	"errors"
	"testing"

	"example.com/redlock"
)

// These are the two rolling deploys of docs/migrating.md, on the one server that an application has.

func openBestEffort(t *testing.T, rs *redisServers, plainKeys bool) *redlock.Locker {
	t.Helper()
	o := options()
	o.BestEffort, o.PlainKeys = true, plainKeys
	lk, err := redlock.Open(t.Context(), rs.addrs(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup((&ourClient{lk}).close)
	return lk
}

func wantRefused(t *testing.T, who string, c client) {
	t.Helper()
	if _, err := c.try("inv", longTTL); !errors.Is(err, errRefused) {
		t.Errorf("%s: %v, want it refused", who, err)
	}
}

func TestADeployWithPlainKeys(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	before, after := newRedsync(rs.addrs()), &ourClient{openBestEffort(t, rs, true)}
	defer before.close()
	h := mustTry(t, before, "inv", longTTL)
	wantRefused(t, "the new version", after)
	mustRelease(t, h)
	waitFor(t, after, "inv", longTTL)
	wantRefused(t, "the old version", before)
}

func TestADeployThatTakesBothLocks(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	before, after := newRedsync(rs.addrs()), &ourClient{openBestEffort(t, rs, false)}
	defer before.close()

	// The keys differ, so these two must never run side by side.
	h := mustTry(t, before, "inv", longTTL)
	mustRelease(t, mustTry(t, after, "inv", longTTL))
	mustRelease(t, h)

	err := openBestEffort(t, rs, false).Do(t.Context(), "inv", nil, func(ctx context.Context, _ *redlock.Lease) error {
		mutex := before.mutex("inv", longTTL, 32)
		if err := mutex.LockContext(ctx); err != nil {
			return err
		}
		defer mutex.Unlock()
		wantRefused(t, "the version before", before)
		wantRefused(t, "the version after", after)
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
