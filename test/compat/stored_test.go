//go:build linux

package compat

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/cliproc"
)

// opensStored finds all locks that a released command has left. Their handles work, and the next
// holder of each name has a larger token. The folder also has what that command printed.
func opensStored(t *testing.T, r release, s servers, folder string) {
	c := s.client(today(t), "").With("REDLOCK_MAX_TTL=30m")
	if r.version >= v06 && s.isCluster() {
		findsSlotsMoved(t, c)
	}
	if s.forgets {
		endQuarantine(t, c)
	}
	if r.revision >= 4 && s.isPostgres() {
		endPause(t, c)
	}
	if r.version >= v07 && s.isZooKeeper() {
		reusesAnchors(t, s)
	}
	stored := cliproc.Locks(t, readText(t, folder+"/list.jsonl"))
	c.Sees(t, stored, "list")
	if s.isPostgres() && r.revision < 2 { // no client builds the index by itself
		c.Want(t, exitConfig, "run", "-n", "free", "true")
		c.Want(t, 0, "init")
	}
	for _, l := range stored {
		c.Want(t, exitHeld, "run", "-n", l.Name, "true")
	}
	if r.version >= v03 {
		findsSlotsAndPeriod(t, c, s)
	}
	if r.version >= v07 {
		findsReaderOwners(t, c)
	}
	if r.version >= v011 && s.keepsNames() {
		findsFailedRun(t, c)
	}

	last := map[string]uint64{}
	for _, line := range readLines(t, folder+"/tokens.txt") {
		token, name, _ := strings.Cut(line, " ")
		last[name] = cliproc.Token(t, token)
	}
	if s.keepsNames() {
		for _, line := range readLines(t, folder+"/handles.jsonl") {
			c.Want(t, 0, "release", extend(t, c, cliproc.Decode[handleJSON](t, line)).Handle)
		}
	}
	for _, l := range stored {
		if _, died := last[l.Name]; died {
			c.Want(t, 0, "break", "--now", l.Name)
		}
	}
	for name, token := range last {
		c.TakesAfter(t, token, "-n", name)
	}
	if r.version >= v04 && s.nodes != nil {
		extendsHistory(t, c, s)
	}
}

// findsReaderOwners checks that the stored readers still have their owners and their order.
func findsReaderOwners(t *testing.T, c cliproc.Client) {
	want := []string{"zoë at home", "lea", "max"}
	if got := status(t, c, "report").ReaderOwners; !slices.Equal(got, want) {
		t.Errorf("the readers are %q, want %q", got, want)
	}
}

// findsFailedRun checks that the mark NAME#unfinished still tells a failed run from those that have succeeded.
func findsFailedRun(t *testing.T, c cliproc.Client) {
	for name, want := range map[string]bool{"failed": true, "leap-day": false, "succeeded": false} {
		if got := status(t, c, name).Unfinished; got != want {
			t.Errorf("%s has unfinished=%v, want %v", name, got, want)
		}
	}
	// An overdue run, which this may count as at a later date, has the same exit code.
	c.Want(t, exitHeld, "run", "--schedule", "CRON_TZ=UTC 0 0 29 2 *", "failed", "true")
}

// extendsHistory reconfigures the nodes once more. A history that cannot be read counts as empty, so
// only its content shows that it was opened.
func extendsHistory(t *testing.T, c cliproc.Client, s servers) {
	replaced := func() []string {
		return cliproc.Decode[struct{ Replaced []string }](t, s.nodes.Text(0, "GET", "redlock:history")).Replaced
	}
	before := replaced()
	c.Want(t, 0, "init", "--reconfigure", "--quorum", "3")
	if after := replaced(); len(before) != 1 || len(after) != 2 || after[0] != before[0] {
		t.Errorf("the replaced configurations were %q, and are %q", before, after)
	}
}

// findsSlotsMoved checks that the key term is understood. It names members of the recorded Cluster, so the restored
// slots count as migrated. Without it, the reason for their quarantine would be a restart.
func findsSlotsMoved(t *testing.T, c cliproc.Client) {
	for line := range strings.Lines(c.Want(t, exitUnavailable, "status", "--json")) {
		if !strings.Contains(cliproc.Decode[nodeJSON](t, line).Error, "moved to another master") {
			t.Errorf("the slot is not reported as moved: %s", line)
		}
	}
}

// endQuarantine is for servers that were given the data of others. Every version puts them in
// quarantine, as after a restart, and with this max-ttl that would last for 45 minutes.
func endQuarantine(t *testing.T, c cliproc.Client) {
	// init --force would also declare nodes whose configuration is no longer found.
	for _, state := range []struct {
		maxTTL, standing string
		code             int
	}{{"20m", "mismatch", exitConfig}, {"30m", "quarantined", exitUnavailable}} {
		for line := range strings.Lines(c.Want(t, state.code, "status", "--json", "--max-ttl", state.maxTTL)) {
			if cliproc.Decode[nodeJSON](t, line).Standing != state.standing {
				t.Fatalf("with max-ttl %s the standing is not %q: %s", state.maxTTL, state.standing, line)
			}
		}
	}
	c.Want(t, 0, "init", "--force")
}

// endPause is for a PostgreSQL schema that records its server, as it does since revision 4. A restored dump is on another
// server and may lack leases, so new locks must pause for their TTL.
func endPause(t *testing.T, c cliproc.Client) {
	c.Want(t, exitUnavailable, "run", "-w", "0.1", "--ttl", "30m", "free", "true")
	c.Want(t, 0, "init", "--force")
}

// findsSlotsAndPeriod checks that the stored locks still count as two slots of three, and as a period that is used up.
func findsSlotsAndPeriod(t *testing.T, c cliproc.Client, s servers) {
	holder, _ := c.Hold(t, "-n", "--slots", "3", "import")
	c.Want(t, exitHeld, "run", "-n", "--slots", "3", "import", "true")
	holder.Signal(syscall.SIGTERM) // or a later reconfiguration would wait for its lease
	holder.WantExit(128 + int(syscall.SIGTERM))
	if s.keepsNames() {
		// The run may count as overdue, because restoring has moved the hold's dates. It must not start in either case.
		if code := c.Start(t, "run", "--schedule", "CRON_TZ=UTC @weekly", "weekly", "false").Wait(); code != 0 && code != exitHeld {
			t.Errorf("a start in the stored period exited with %d, want a skip or an overdue run", code)
		}
	}
}

// TestStoredEtcdHoldEndsOnItsDate finds a schedule's period over, although its etcd lease lasts longer.
// The hold of --min-hold has no date, and remains.
func TestStoredEtcdHoldEndsOnItsDate(t *testing.T) {
	t.Parallel()
	for _, r := range releasesSince(v04) {
		t.Run(r.name, func(t *testing.T) {
			c := restoreEtcdUntil(t, r.path("stored", etcd.name), time.Now().Add(-time.Hour)).client(today(t), "")
			c.Want(t, 0, "run", "-n", "leap-day", "true")
			c.Want(t, exitHeld, "run", "-n", "kept", "true")
		})
	}
}
