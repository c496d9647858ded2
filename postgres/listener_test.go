//go:build linux

package postgres

import (
	"testing"

	"example.com/redlock/testkit/await"
)

// No request uses a connection that only listens, so none fails if it dies or stays on a former primary.
func TestListenerLeavesAConnectionThatGetsNoNotifications(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	direct, proxy := s.proxied()
	lease, waiter := s.take(s.open()), s.at(s.url+"?listen="+direct.url).caller()
	waiter.try(false)
	waiter.awaitWake(1) // it hears
	old, _ := waiter.store.listener.subscription(false)
	proxy.Abandon(false)
	await.True(t, testTimeout, "it listens on a new connection", func() bool {
		waiter.try(false)
		return old.lifeCtx.Err() != nil && waiter.store.listener.isListening()
	})
	s.must(lease.Release(t.Context()))
	await.True(t, testTimeout, "it is notified", waiter.woken.Load)
}
