//go:build linux

package main

import (
	"context"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/testaid"
)

// A hand-over wakes only the next candidate, so the one behind it has to find out for itself. It must not wait
// until it renews its place, after 10 s. The tests of package driver check the exact interval.
func TestAFollowerSoonLearnsOfANewLeader(t *testing.T) {
	testaid.Nightly(t, "the follower must find out within 5 s")
	t.Parallel()
	for _, kind := range allStores {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s := newStore(t, kind)
			var running sync.WaitGroup
			defer running.Wait()
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			name := lockName(t)
			follows := make(chan struct{})
			noteFollows := sync.OnceFunc(func() { close(follows) })
			var candidates []*elect.Candidate
			for _, owner := range []string{"ann", "bob", "eve"} {
				c := elect.New(s.open(t), name, &elect.Options{Owner: owner, TTL: 30 * time.Second, OnLeader: func(leader string) {
					if owner == "eve" && leader == "bob" {
						noteFollows()
					}
				}})
				running.Go(func() {
					_ = c.Run(ctx, func(ctx context.Context, _ *redlock.Lease) error { <-ctx.Done(); return nil })
				})
				await.True(t, cliproc.Patience, owner+" to see the first leader", func() bool { return c.Leader() == "ann" })
				candidates = append(candidates, c)
			}
			candidates[0].StepDown()
			await.True(t, cliproc.Patience, "bob to lead", candidates[1].IsLeader)
			select {
			case <-follows:
			case <-time.After(5 * time.Second):
				t.Error("eve has not learned that bob leads")
			}
		})
	}
}
