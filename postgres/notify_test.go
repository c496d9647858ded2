//go:build linux

package postgres

import (
	"context"
	"errors"
	"strings"
	"testing"

	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/pgserver"
)

// withFullNotifyQueue returns a setup on which no transaction can notify, and a function that ends this.
func withFullNotifyQueue(t *testing.T) (s setup, drain func()) {
	s = blankSetup(t)
	if s.sql("SELECT FROM pg_settings WHERE name = 'max_notify_queue_pages'") == 0 {
		// Before PostgreSQL 17 the queue always holds 8 GB, so functions earlier in the search path imitate a full one.
		s.initialize()
		s.sql(`CREATE FUNCTION @.pg_notification_queue_usage() RETURNS float LANGUAGE sql AS 'SELECT 1';
			CREATE FUNCTION @.pg_notify(text, text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE program_limit_exceeded; END $$`)
		owner, role := s, s.newUser()
		s.sql("ALTER USER " + role + " SET search_path = @, pg_catalog")
		return s.as(role), func() { owner.sql("DROP FUNCTION @.pg_notification_queue_usage, @.pg_notify") }
	}
	s = s.on(func(ctx context.Context) (*pgserver.Server, error) {
		return pgserver.Start(ctx, "--max_notify_queue_pages=64")
	})
	s.initialize()
	stuck, sender := s.connect(), s.connect()
	t.Cleanup(func() { hangUp(stuck) })
	defer hangUp(sender)
	s.exec(stuck, "LISTEN events")
	s.exec(stuck, "BEGIN")
	var err error
	for err == nil {
		_, err = sender.Exec(t.Context(), "SELECT pg_notify('events', repeat('x', 7000))")
	}
	if !strings.Contains(err.Error(), "too many notifications") {
		t.Fatal(err)
	}
	return s, func() {
		hangUp(stuck)
		s.await("SELECT WHERE pg_notification_queue_usage() = 0")
	}
}

func TestLocksPassOnWhileTheNotifyQueueIsFull(t *testing.T) {
	t.Parallel()
	s, drain := withFullNotifyQueue(t)
	holder, leaver, second, third, last := s.caller(), s.caller(), s.caller(), s.caller(), s.caller()
	holder.try(true)
	for _, waiter := range []*caller{leaver, second, third, last} {
		waiter.try(false)
	}
	s.must(errors.Join(leaver.Drop(t.Context()), holder.Drop(t.Context())))
	second.try(true)
	s.must(second.store.Break(t.Context(), "job", true))
	third.try(true)
	s.finds("notifications", backend.SeverityWarning)

	drain()
	s.finds("notifications", backend.SeverityOK)
	s.must(last.store.listener.check(t.Context(), testTimeout))
	last.try(false)
	s.must(third.Drop(t.Context()))
	await.True(t, testTimeout, "the waiter is notified", last.woken.Load)
}
