//go:build linux

package postgres

import (
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
)

// A session keeps the setting that it began with, just as a connection stays at a standby when its address moves on.
func TestPingReplacesAReadOnlyConnection(t *testing.T) {
	t.Parallel()
	s := newSetup(t).on(server.Copy)
	s.sql("ALTER DATABASE postgres SET default_transaction_read_only = on")
	lk := s.open()
	s.want(lk.Ping(t.Context()), redlock.ErrUnfit)
	s.sql("SET TRANSACTION READ WRITE; ALTER DATABASE postgres RESET default_transaction_read_only")
	await.True(t, testTimeout, "Ping succeeds", func() bool { return lk.Ping(t.Context()) == nil })
}

func TestPingNeedsOneStatementOnAHealthyServer(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	st, _ := s.store()
	var healthy bool
	if err := st.queryJSON(t.Context(), canLockSQL(), &healthy); !healthy {
		t.Errorf("the statement returned %v, %v, want true", healthy, err)
	}
	s.sql("DROP FUNCTION @.acquire")
	s.want(st.Ping(t.Context()), errNoSchema)
}
