//go:build linux

package compat

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/testkit/await"
)

// upgradesSchema has today's command upgrade the schema of the released one, which holds and waits meanwhile.
func (s served) upgradesSchema(t *testing.T, old string) {
	v := s.newVersions(t, old, binary)
	host, port, _ := net.SplitHostPort(s.addr)
	v.second = v.second.With("REDLOCK_NODES=host=" + host + " port=" + port + " user=test password=secret dbname=postgres")
	says := func(code int, want string, args ...string) {
		t.Helper()
		if out := v.second.Want(t, code, args...); !strings.Contains(out, want) {
			t.Fatalf("%q says %q, want %q", args, out, want)
		}
	}
	says(exitNeedsRepair, "hint, schema: revision 0", "doctor") // tests turn fsync off

	holder, token := v.first.Hold(t, "job")
	waiter := v.first.Queue(t, "job")
	waiter.AwaitStderr("is held by")
	v.second.Want(t, 0, "init")
	v.first.Want(t, 0, "init")
	says(exitNeedsRepair, "ok, schema: revision 1", "doctor", "-v")
	v.first.Want(t, exitNeedsRepair, "doctor")
	v.second.Want(t, exitHeld, "run", "-n", "job", "true")
	holder.Signal(syscall.SIGTERM)
	cliproc.WantGrowth(t, token, cliproc.Token(t, waiter.Line()))

	// This is what the released Transact sends.
	h := cliproc.Decode[handleLine](t, v.first.Want(t, 0, "acquire", "--json", "--ttl", "10m", "pinned"))
	frozen := s.connectSQL(t)
	if _, err := frozen.Exec(t.Context(), fmt.Sprintf("BEGIN; SELECT locks_%s.pin('pinned', %d)", v.namespace, h.Token)); err != nil {
		t.Fatal(err)
	}
	v.first.Want(t, 0, "release", h.Handle)
	says(0, "kept past its end by an open transaction", "status", "pinned")
	says(0, "--now ends", "break", "pinned")
	says(0, "broken", "break", "--now", "pinned")
	v.first.TakesAfter(t, h.Token, "-n", "pinned")
	await.True(t, patience, "the session has ended", func() bool { return frozen.Ping(t.Context()) != nil })

	// So a later revision refuses both.
	_, err := s.connectSQL(t).Exec(t.Context(), "CREATE OR REPLACE FUNCTION locks_"+v.namespace+`.enter(_name bytea)
		RETURNS timestamptz LANGUAGE plpgsql AS $$ BEGIN RAISE 'too old' USING ERRCODE = '42704'; END $$`)
	if err != nil {
		t.Fatal(err)
	}
	v.first.Want(t, 78, "run", "next", "true")
	v.second.Want(t, 78, "run", "next", "true")
}
