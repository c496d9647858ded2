//go:build linux

package main

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
)

// CREATE INDEX blocks a table in this way. The server looks healthy, and locks can still be inspected.
func TestStatusFailsWhileWritesAreBlocked(t *testing.T) {
	t.Parallel()
	s := newStore(t, "postgres")
	admin, err := pgx.Connect(t.Context(), s.url)
	must(t, err)
	defer admin.Close(t.Context())
	_, err = admin.Exec(t.Context(), fmt.Sprintf("BEGIN; LOCK TABLE locks_%s.leases IN SHARE MODE", s.namespace))
	must(t, err)
	s.want(t, 69, " ok", "status")
	_, err = admin.Exec(t.Context(), "ROLLBACK")
	must(t, err)
	s.want(t, 0, " ok", "status")
}
