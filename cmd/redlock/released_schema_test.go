//go:build linux

package main

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/testkit/await"
)

// upgradesSchema has today's command upgrade the schema of the released one, which holds and waits meanwhile.
func (s served) upgradesSchema(t *testing.T, old string) {
	v := s.newVersions(t, old, binary)
	host, port, _ := net.SplitHostPort(s.addr)
	v.second = v.second.with("REDLOCK_NODES=host=" + host + " port=" + port + " user=test password=secret dbname=postgres")
	says := func(code int, want string, args ...string) {
		t.Helper()
		if out := v.second.want(t, code, args...); !strings.Contains(out, want) {
			t.Fatalf("%q says %q, want %q", args, out, want)
		}
	}
	says(exitNeedsRepair, "hint, schema: revision 0", "doctor") // tests turn fsync off

	holder, token := v.first.hold(t, "job")
	waiter := v.first.queue(t, "job")
	waiter.AwaitStderr("is held by")
	v.second.want(t, 0, "init")
	v.first.want(t, 0, "init")
	says(exitNeedsRepair, "ok, schema: revision 1", "doctor", "-v")
	v.first.want(t, exitNeedsRepair, "doctor")
	v.second.want(t, exit.CodeHeld, "run", "-n", "job", "true")
	holder.Signal(syscall.SIGTERM)
	wantGrowth(t, token, uint64(number(t, waiter.Line())))

	// This is what the released Transact sends.
	h := decode[handleLine](t, v.first.want(t, 0, "acquire", "--json", "--ttl", "10m", "pinned"))
	frozen := s.connectSQL(t)
	if _, err := frozen.Exec(t.Context(), fmt.Sprintf("BEGIN; SELECT locks_%s.pin('pinned', %d)", v.namespace, h.Token)); err != nil {
		t.Fatal(err)
	}
	v.first.want(t, 0, "release", h.Handle)
	says(0, inspect.PinnedText, "status", "pinned")
	says(0, "--now ends", "break", "pinned")
	says(0, "broken", "break", "--now", "pinned")
	v.first.takesAfter(t, h.Token, "-n", "pinned")
	await.True(t, patience, "the session has ended", func() bool { return frozen.Ping(t.Context()) != nil })

	// So a later revision refuses both.
	_, err := s.connectSQL(t).Exec(t.Context(), "CREATE OR REPLACE FUNCTION locks_"+v.namespace+`.enter(_name bytea)
		RETURNS timestamptz LANGUAGE plpgsql AS $$ BEGIN RAISE 'too old' USING ERRCODE = '42704'; END $$`)
	if err != nil {
		t.Fatal(err)
	}
	v.first.want(t, 78, "run", "next", "true")
	v.second.want(t, 78, "run", "next", "true")
}
