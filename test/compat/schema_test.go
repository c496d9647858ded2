//go:build linux

package compat

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"syscall"
	"testing"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/test/internal/fixture"
)

// shareSchema has today's command, which is the second, work on the schema of a released one.
func (v versions) shareSchema(t *testing.T) {
	host, port, _ := net.SplitHostPort(v.addr)
	v.second = v.second.With("REDLOCK_NODES=host=" + host + " port=" + port + " user=test password=secret dbname=postgres")
	t.Run("init", v.initUnderHolder)
	t.Run("pinned", v.endTransaction)
	t.Run("later revision", v.obeyLaterRevision)
}

// initUnderHolder has both versions run init, while the released one holds a lock and waits for it. Today's upgrades the schema.
func (v versions) initUnderHolder(t *testing.T) {
	says(t, v.second, exitConfig, "earlier revision", "doctor")

	holder, token := v.first.Hold(t, "job")
	waiter := v.first.Queue(t, "job")
	waiter.AwaitStderr("is held by")
	v.second.Want(t, 0, "init")
	v.first.Want(t, 0, "init")
	// The doctor always finds something to repair, because tests turn fsync off.
	upgraded := fmt.Sprintf("schema: revision %d", latest.revision+1)
	says(t, v.second, exitNeedsRepair, "ok, "+upgraded, "doctor", "-v")
	says(t, v.first, exitNeedsRepair, upgraded+" is later", "doctor", "-v")
	v.second.Want(t, exitHeld, "run", "-n", "job", "true")
	holder.Signal(syscall.SIGTERM)
	cliproc.WantGrowth(t, token, cliproc.Token(t, waiter.Line()))
}

// endTransaction has break --now end a session that has pinned a lease as the released Transact does.
func (v versions) endTransaction(t *testing.T) {
	h := cliproc.Decode[handleJSON](t, v.first.Want(t, 0, "acquire", "--json", "--ttl", "10m", "pinned"))
	frozen := v.connectSQL(t)
	_, err := frozen.Exec(t.Context(), fmt.Sprintf("BEGIN; SELECT locks_%s.pin('pinned', %d)", v.namespace, h.Token))
	fixture.Must(t, err)
	v.first.Want(t, 0, "release", h.Handle)
	says(t, v.second, 0, "kept past its end by an open transaction", "status", "pinned")
	says(t, v.second, 0, "--now ends", "break", "pinned")
	says(t, v.second, 0, "broken", "break", "--now", "pinned")
	v.first.TakesAfter(t, h.Token, "-n", "pinned")
	await.True(t, patience, "the session has ended", func() bool { return frozen.Ping(t.Context()) != nil })
}

// obeyLaterRevision checks the way in which a later revision can refuse both versions.
func (v versions) obeyLaterRevision(t *testing.T) {
	_, err := v.connectSQL(t).Exec(t.Context(), "CREATE OR REPLACE FUNCTION locks_"+v.namespace+`.enter(_name bytea)
		RETURNS timestamptz LANGUAGE plpgsql AS $$ BEGIN RAISE 'too old' USING ERRCODE = '42704'; END $$`)
	fixture.Must(t, err)
	v.first.Want(t, exitConfig, "run", "next", "true")
	v.second.Want(t, exitConfig, "run", "next", "true")
}

var sqlComment = regexp.MustCompile(`\s*--.*`)

// TestRevisionsAreAsReleased guards the recordings that lie outside testdata. Each is the schema of the first release
// with that revision. Later releases may have reworded its comments.
func TestRevisionsAreAsReleased(t *testing.T) {
	forEachRelease(t, releases, func(t *testing.T, r release) {
		recording := fmt.Sprintf("%s/postgres/testdata/revision%d.sql", root, r.revision)
		recorded, released := readText(t, recording), readText(t, r.source(t)+"/postgres/schema.sql")
		if first := slices.IndexFunc(releases, func(e release) bool { return e.revision == r.revision }); releases[first].name != r.name {
			recorded, released = sqlComment.ReplaceAllString(recorded, ""), sqlComment.ReplaceAllString(released, "")
		}
		if recorded != released {
			t.Errorf("%s is not the schema.sql of %s", recording, r.name)
		}
	})
}
