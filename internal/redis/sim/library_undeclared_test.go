package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/redis/client"
)

// runUndeclared has a checked newcomer join a service that uses best effort on nodes without a
// configuration. The newcomer may store its configuration only if that allows the service's TTL. It
// learns the TTL from the service's announcement or, if there is none, by searching for its leases.
func runUndeclared(t *testing.T, seed uint64) *Counts {
	const newcomer, service = 0, 1
	compatible, unannounced := seed%3 == 0, seed%3 == 1

	// The faults end before a blank node's quarantine does, because a search that fails admits the newcomer.
	c := GenerateConfig(seed)
	c.BestEffort, c.BeyondAssumptions, c.FaultPeriod = c.Clients-1, false, 10*time.Second
	c.MinTTL, c.MaxTTL, c.MaxHold, c.NodeTimeout = time.Second, 2*time.Second, time.Second, 0
	script := slices.DeleteFunc(GenerateScript(c), func(f Fault) bool {
		return f.Verb == Step || f.Verb == Rate || f.Verb == Crash && f.To.matches(service)
	})
	r := newLibraryRun(t, c, script)
	r.dropAnnouncements.Store(unannounced)

	options := &redlock.AcquireOptions{TTL: time.Minute, Wait: time.Minute}
	if compatible {
		options.TTL = c.MaxTTL
	}
	_ = r.locker(service).Close(t.Context()) // its MaxTTL may be too short
	r.lockers[service] = r.open(service, options.TTL)
	l, err := r.locker(service).Acquire(t.Context(), "before", options)
	if err != nil {
		r.violation("undeclared: the service cannot start: %v", err)
		return r.finish()
	}
	if !unannounced { // otherwise the lease stays, for the search to find
		_ = l.Release(t.Context())
	}
	advanceTime(maxLag) // for the announcement
	r.runScript()

	ctx, cancel := context.WithTimeout(t.Context(), 2*client.QuarantineTime(c.MaxTTL, c.Drift.Rate, false))
	defer cancel()
	switch _, err := r.acquireAfterOutage(ctx, newcomer, 0); {
	case err == nil && !compatible:
		r.violation("undeclared: an incompatible newcomer gets a lock")
	case err == nil:
		r.count("newcomer: admitted")
	case compatible:
		r.violation("undeclared: a compatible newcomer gets no lock: %v", err)
	default:
		r.count("newcomer: kept out")
	}
	advanceTime(client.HelloInterval) // so that the service's next call reads the configuration
	if _, err := r.locker(service).Acquire(t.Context(), "after", options); err != nil {
		r.violation("undeclared: the newcomer has shut the service out: %v", err)
	}
	return r.finish()
}
