package integration

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/test/internal/fixture"
)

// TestSeveralServersBehindOneAddress: as behind a service with two pods, each connection
// may reach another server, and each of them would vote for itself.
func TestSeveralServersBehindOneAddress(t *testing.T) {
	t.Parallel()
	pods := start(t, 2).Servers
	var next atomic.Int64
	url := balance(t, func() string { return pods[next.Add(1)%2].Addr() })
	lk := openBlank(t, []string{url}, &redlock.Options{})

	if states, err := initNodes(t, lk, nil); !leadsToSeveral(err) || states[0].Standing == "declared" {
		t.Errorf("init: %+v, %v", states, err)
	}
	for _, pod := range pods {
		if other := openBlank(t, []string{pod.URL()}, &redlock.Options{}).Nodes(t.Context())[0]; other.HasRecords {
			t.Errorf("init has written to %s: %+v", pod.Addr(), other)
		}
	}
	wantFinding(t, lk, "several servers", func(f redlock.Finding) bool {
		return f.Check == "distinct" && f.Severity == redlock.SeverityFailure && leadsToSeveral(f.Err)
	})
}

// TestTwoServersFoundOutByAWaiter: the connection of a waiter reaches another server than
// the first one. The node votes again once there is one server only.
func TestTwoServersFoundOutByAWaiter(t *testing.T) {
	t.Parallel()
	pods := start(t, 2).Servers
	var both atomic.Bool
	var next atomic.Int64
	url := balance(t, func() string {
		if both.Load() {
			return pods[next.Add(1)%2].Addr()
		}
		return pods[0].Addr()
	})
	lk := open(t, []string{url}, nil)
	if _, err := initNodes(t, lk, &redlock.InitOptions{Force: true}); err != nil {
		t.Fatal(err)
	}
	_ = mustAcquire(t, lk, "x", nil)

	both.Store(true)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	waiting := make(chan error, 1)
	go func() {
		_, err := lk.Acquire(ctx, "x", nil)
		waiting <- err
	}()
	await.True(t, patience, "the node is refused by name", func() bool {
		return leadsToSeveral(lk.Nodes(t.Context())[0].Err)
	})
	both.Store(false)
	await.True(t, patience, "the node is used again", func() bool { return lk.Nodes(t.Context())[0].Err == nil })
	cancel()
	<-waiting
}

func leadsToSeveral(err error) bool {
	var unfit *redlock.UnfitError
	return errors.As(err, &unfit) && unfit.Reason == backend.UnfitSeveralServers
}

// balance passes each connection on to the server that next names.
func balance(t *testing.T, next func() string) (url string) {
	t.Helper()
	l := fixture.Listen(t)
	fixture.Forward(t, l, next)
	return "redis://" + l.Addr().String()
}
