//go:build linux

package postgres

import (
	"context"
	"fmt"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
)

// These are the state and the expiry of a row from another machine.
const (
	endedRow    = "'held 1000 5 other 5', now() - interval '1 s'"
	endedDated  = "'kept 1000 5 other 0', now() - interval '1 s'"
	liveRow     = "'kept 1000 5 other 5', now() + interval '1 h'"
	disputedRow = "'held 1000 9000000000000 other 5', now() - interval '1 s'"
)

// addRows adds n rows whose names begin with prefix.
func (s setup) addRows(prefix string, n int, row string) {
	s.sql(fmt.Sprintf("INSERT INTO @.leases (name, id, token, state, expires) SELECT ('%s' || n)::bytea, 'id', 1, %s FROM generate_series(1, %d) AS n",
		prefix, row, n))
}

func (s setup) countRows(prefix string) int {
	return s.sql("SELECT FROM @.leases WHERE name LIKE '" + prefix + "%'")
}

// lockOnce acts as a process that lives for one lock.
func (s setup) lockOnce() {
	lk := s.open()
	s.must(s.take(lk).Release(s.Context()))
	s.must(lk.Close(s.Context()))
}

// awaitSilence waits until st has sent no request for several rests.
func (s setup) awaitSilence(st *store) {
	sent, since := uint64(0), time.Now()
	await.True(s, testTimeout, "the background work is over", func() bool {
		if n := st.route.admission.requests.Load(); n != sent {
			sent, since = n, time.Now()
		}
		return time.Since(since) > 4*tidyRest
	})
}

func TestABystanderDeletesWhatATakerWould(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	const hour, tidy, oldClient = 3_600_000, "@.tidy(now())", "@.sweep()"
	for _, c := range []struct {
		bystander, call string
		wall, uptime    int64
		boot            string
		expiredAgo      string
		deleted         bool
	}{
		{"on another machine, after a crash", tidy, 1_011_000, 1, "b", "11 s", true},
		{"on the holder's machine, after a crash", tidy, 1_011_000, 61_000, "a", "11 s", true},
		{"on the holder's machine, after a jump", tidy, 1_000_000 + hour, 51_000, "a", "1 h", false},
		{"after a jump of two years", tidy, 1_001_000, 1, "b", "2 years", false},
		{"of an earlier revision, whose clock may have jumped", oldClient, 1_000_000 + hour, 1, "b", "1 h", false},
		{"of an earlier revision, two days after a crash", oldClient, 1_000_000 + 48*hour, 1, "b", "2 days", true},
	} {
		s.sql("DELETE FROM @.leases")
		s.sql(withClocks(1_000_000, "a", 50_000, "SELECT @.acquire('job', 'id', '10 s', '', false, false, false)"))
		left := s.sql(withClocks(c.wall, c.boot, c.uptime, jumpSQL(c.expiredAgo)+"; SELECT "+c.call+"; TABLE @.leases"))
		if (left == 0) != c.deleted {
			t.Errorf("a bystander %s leaves %d rows, want the row deleted: %v", c.bystander, left, c.deleted)
		}
	}
}

func TestAnEarlierClientDeletesFasterThanItAdds(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.addRows("old", 600, endedRow+" - interval '1 day'")
	if left := s.sql(withClocks(1_000_000, "a", 1, "SELECT @.sweep(); TABLE @.leases")); left != 0 {
		t.Errorf("a sweep leaves %d of 600 rows", left)
	}
}

func TestNoRowIsDisputedForEver(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	const day = 86_400_000
	for name, c := range map[string]struct {
		holderWall       int64
		boot, expiredAgo string
	}{"a clone of the tidiers' machine": {1_000_000, "a", "11 s"}, "a machine whose clock is years ahead": {1000 * day, "b", "2 days"}} {
		s.sql(withClocks(c.holderWall, c.boot, 50_000, "SELECT @.acquire('job', 'id', '10 s', '', false, false, false)"))
		tidy := "; SELECT @.tidy(now()); TABLE @.leases"
		first := s.sql(withClocks(1_000_000+2*day, "a", 50_000, jumpSQL(c.expiredAgo)+tidy))
		second := s.sql(withClocks(1_011_000+2*day, "a", 50_000, jumpSQL("11 s")+tidy))
		if first != 1 || second != 0 {
			t.Errorf("two calls leave %d and %d rows of %s, want 1 and 0", first, second, name)
		}
	}
}

func TestAClientThatOnlyRenewsTidiesToo(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	st, _ := s.store()
	holder := s.holders(st, 1)[0]
	s.addRows("ended", 10, endedRow)
	st.tidyMinute.Add(-1)
	_, err := holder.Renew(t.Context())
	s.must(err)
	s.await("SELECT WHERE NOT EXISTS (SELECT FROM @.leases WHERE name LIKE 'ended%')")
}

func TestClientsThatLockOnceGetPastTheRowsThatStay(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.addRows("a-live", 600, liveRow)
	s.addRows("b-disputed", 600, disputedRow)
	s.addRows("c-pinned", 600, endedRow)
	s.uncommitted("SELECT FROM @.leases WHERE name LIKE 'c-%' FOR KEY SHARE")
	s.addRows("ended", 100, endedRow)
	s.addRows("ended-dated", 100, endedDated)
	for range 5 {
		s.lockOnce()
	}
	if ended, all := s.countRows("ended"), s.countRows("_-"); ended != 0 || all != 1800 {
		t.Errorf("%d ended rows and %d others are left, want 0 and 1800", ended, all)
	}
}

func TestTidyingReadsFewRowsAndLeavesThemToOneClient(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	conn := s.connect()
	defer hangUp(conn)
	const tidy = "SELECT @.tidy(now())"
	s.exec(conn, "VACUUM ANALYZE @.leases")
	for range 6 { // until the session keeps its plans
		s.exec(conn, tidy)
	}
	for _, row := range []string{liveRow, endedRow} {
		s.sql("DELETE FROM @.leases")
		s.addRows("row", 5000, row)
		if n := s.rowsRead(conn, tidy); n == 0 || n > 1500 {
			t.Errorf("tidy reads %d rows of (%s), want 1 to 1500", n, row)
		}
	}
	s.uncommitted(tidy)
	if n := s.rowsRead(conn, tidy); n != 0 {
		t.Errorf("tidy reads %d rows beside another client's call, want none", n)
	}
}

func TestOneLockStartsWorkingOffABacklog(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.addRows("ended", 1600, endedRow)
	s.addRows("later-disputed", 1000, disputedRow)
	st, _ := s.store()
	s.holders(st, 1)
	s.await("SELECT WHERE NOT EXISTS (SELECT FROM @.leases WHERE name LIKE 'ended%')")
	s.awaitSilence(st)
}

func TestCloseAndAnErrorEndTheTidying(t *testing.T) {
	testaid.Nightly(t, "it waits for silence")
	for name, end := range map[string]func(setup, *store){
		"Close": func(s setup, st *store) { s.must(st.Close(context.Background())) },
		"error": func(s setup, _ *store) { s.sql("DROP FUNCTION @.tidy") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSetup(t)
			s.addRows("ended", 10_000, endedRow)
			st, _ := s.store()
			s.holders(st, 1)
			end(s, st)
			s.awaitSilence(st)
			if s.countRows("ended") == 0 {
				t.Error("the work went on until the backlog was gone")
			}
		})
	}
}

func TestAClientTidiesAgainAfterManyTriesOrSomeTime(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	st, _ := s.store()
	s.holders(st, 1)
	for _, c := range []struct {
		tries int
		idle  time.Duration
	}{{tidyEvery, 0}, {1, tidyInterval}} {
		s.addRows("!ended", 10, endedRow)
		st.created = st.created.Add(-c.idle)
		s.atOnce(c.tries, func(i int) error {
			_, err := claimOf(st, fmt.Sprint("job", i)).Try(t.Context())
			return err
		})
		if n := s.countRows("!ended"); n != 0 {
			t.Fatalf("%d ended rows are left after %d tries and %v, want none", n, c.tries, c.idle)
		}
	}
}

func TestAClientWhoseClockHasJumpedSparesTheLastDay(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.addRows("ended", 1, endedRow)
	s.addRows("old", 1, endedRow+" - interval '1 day'")
	st, _ := s.store()
	if st.jumps == (monotime.JumpWatch{}) {
		t.Error("the store has not read its clocks when it opened")
	}
	before := hostclock.Read(time.Now())
	before.Wall -= time.Hour.Milliseconds()
	st.jumps.Steady(before)
	s.holders(st, 1)
	if recent, old := s.countRows("ended"), s.countRows("old"); recent != 1 || old != 0 {
		t.Errorf("%d recent and %d old rows are left, want 1 and 0", recent, old)
	}
}

func TestLeasesAndHoldsThatAreMeantToExpireLeaveNoRow(t *testing.T) {
	testaid.Nightly(t, "it waits for leases to expire")
	t.Parallel()
	s := newSetup(t)
	const ttl = 2 * time.Second
	lk := s.open()
	take := func(name string, o redlock.AcquireOptions) *redlock.Lease {
		o.TTL = ttl
		lease, err := lk.TryAcquire(t.Context(), name, &o)
		s.must(err)
		return lease
	}
	take("writer", redlock.AcquireOptions{NoRenew: true})
	take("reader", redlock.AcquireOptions{NoRenew: true, Mode: redlock.Shared})
	_, err := take("handle", redlock.AcquireOptions{}).Handle()
	s.must(err)
	s.must(take("hold", redlock.AcquireOptions{MinHold: ttl}).Release(t.Context()))
	dated := take("dated", redlock.AcquireOptions{})
	s.must(dated.KeepUntil(t.Context(), time.Now().Add(ttl).Round(0)))
	s.must(dated.Release(t.Context()))
	await.True(t, testTimeout, "the table is empty", func() bool {
		s.lockOnce()
		return s.countRows("") == 0
	})
}
