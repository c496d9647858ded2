package integration

import (
	"context"
	"errors"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/test/internal/fault"
)

// A start-up script runs Init after a flush that the holder has not noticed.
func TestInitLeavesAFlushedServerToItsHolders(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	o := &redlock.Options{MaxTTL: time.Hour, TTL: time.Hour}
	lease := mustAcquire(t, rs.open(o), "x", nil)
	rs.Inject(fault.Flush, 0)
	script := openBlank(t, rs.URLs(), o)
	ctx, interrupt := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() {
		_, err := script.Init(ctx, nil)
		result <- err
	}()
	await.True(t, patience, "Init has stored the configuration", func() bool { return script.Nodes(t.Context())[0].HasRecords })
	if err := lease.Extend(t.Context()); err != nil {
		t.Errorf("Extend returned %v, want the lease to be reclaimed", err)
	}
	interrupt()
	wantErrors(t, <-result, []error{context.Canceled})
	if s := script.Nodes(t.Context())[0]; !errors.Is(s.Err, redlock.ErrQuarantined) || s.Left < time.Hour {
		t.Errorf("got %+v, want a quarantine of more than an hour", s)
	}
}
