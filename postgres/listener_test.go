//go:build linux

package postgres

import (
	"testing"

	"example.com/redlock/internal/testkit/await"
)

// A listen-only connection carries no requests, so no request fails if it dies or stays on a former primary.
func TestListenerReplacesAConnectionThatGetsNoNotifications(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	direct, proxy := s.proxied()
	lease, waiter := s.take(s.open()), s.at(s.url+"?listen="+direct.url).caller()
	waiter.try(false)
	waiter.awaitWake(1) // the subscription is confirmed
	old, _ := waiter.store.listener.subscription(false)
	proxy.Abandon(false)
	await.True(t, testTimeout, "the waiter listens on a new connection", func() bool {
		waiter.try(false)
		return old.lifeCtx.Err() != nil && waiter.store.listener.isListening()
	})
	s.must(lease.Release(t.Context()))
	await.True(t, testTimeout, "the waiter is notified", waiter.woken.Load)
}
