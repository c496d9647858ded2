//go:build linux

package postgres

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
)

// jumpSQL does to the rows what a jump of the server's clock by the given interval does.
func jumpSQL(by string) string {
	return fmt.Sprintf("UPDATE @.leases SET since = since - interval '%[1]s', renewed = renewed - interval '%[1]s', expires = expires - interval '%[1]s'", by)
}

// withClocks returns sql for a client whose clocks show these milliseconds.
func withClocks(wall int64, boot string, uptime int64, sql string) string {
	return fmt.Sprintf("SELECT set_config('redlock.clocks', '%d %s %d', true); ", wall, boot, uptime) + sql
}

// unreleased has the ways to block the lock "job" for ten minutes.
var unreleased = map[string]func(setup){
	"writer": func(s setup) { s.takeNamed("job", redlock.Exclusive) },
	"reader": func(s setup) { s.takeNamed("job", redlock.Shared) },
	"renewed": func(s setup) {
		lease := s.takeNamed("job", redlock.Exclusive)
		s.sql("UPDATE @.leases SET state = 'held'")
		s.must(lease.Extend(s.Context()))
	},
	"resumed": func(s setup) {
		handle, err := s.takeNamed("job", redlock.Exclusive).Handle()
		s.must(err)
		s.sql("UPDATE @.leases SET state = 'held'")
		_, err = s.open().Resume(s.Context(), handle, &redlock.AcquireOptions{TTL: s.options.TTL})
		s.must(err)
	},
	"broken": func(s setup) {
		s.takeNamed("job", redlock.Exclusive)
		s.must(s.open().Break(s.Context(), "job", nil))
	},
	"minimum hold": func(s setup) {
		lease, err := s.open().TryAcquire(s.Context(), "job", &redlock.AcquireOptions{MinHold: s.options.TTL})
		s.must(err)
		s.must(lease.Release(s.Context()))
	},
	"dated hold": func(s setup) {
		lease := s.takeNamed("job", redlock.Exclusive)
		s.must(errors.Join(lease.KeepUntil(s.Context(), time.Now().Add(s.options.TTL)), lease.Release(s.Context())))
	},
}

// Faults: F143.
func TestAJumpOfTheServersClockEndsNothing(t *testing.T) {
	for name, leave := range unreleased {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSetup(t)
			leave(s)
			lk := s.open()
			wantShown := func() {
				t.Helper()
				status, err := lk.Inspect(t.Context(), "job")
				s.must(err)
				list, err := lk.List(t.Context(), "job")
				if err != nil || len(list) != 1 {
					t.Fatalf("List = %+v, %v; want the lock", list, err)
				}
				for _, st := range append(list, status) {
					leftIsRight := st.Remaining <= s.options.TTL && st.Remaining > s.options.TTL-testTimeout
					if !st.Held || !st.Disputed || st.Broken || st.Kept != strings.HasSuffix(name, "hold") || !leftIsRight {
						t.Errorf("got %+v, want it disputed for almost %v", st, s.options.TTL)
					}
				}
			}
			for _, by := range []string{"1 h", "30 days"} { // the second jump ends what was put back after the first
				s.sql(jumpSQL(by))
				s.takeNamed(by, redlock.Exclusive) // a bystander, which tidies
				wantShown()
				_, err := lk.TryAcquire(t.Context(), "job", nil)
				if s.want(err, redlock.ErrHeld); !strings.Contains(err.Error(), "a client's clock shows time left") {
					t.Errorf("got %v, want it to name the dispute", err)
				}
				wantShown()
			}
			s.must(s.breakNow())
			s.cycle(0)
		})
	}
}

func TestADisputedLeaseCanBeReleasedButNotRenewed(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	lease := s.take(s.open())
	s.sql(jumpSQL("1 h"))
	s.refused(redlock.ErrHeld)
	s.want(lease.Extend(t.Context()), redlock.ErrLost)
	s.refused(redlock.ErrHeld)
	s.want(lease.Release(t.Context()), redlock.ErrLost)
	s.cycle(lease.Token())
}

func TestAReleaseEndsTheTraceOfAPinnedLease(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	lease := s.take(s.open())
	tx := s.pinned(lease)
	s.sql(jumpSQL("1 h"))
	s.want(lease.Release(t.Context()), redlock.ErrLost)
	s.must(tx.Commit(t.Context()))
	s.cycle(lease.Token())
}

// The holder's clocks showed 1,000,000 and an uptime of 50,000 on the machine "a", and its TTL was 10 s.
func TestWhoDisputesAnExpiredLease(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	for _, c := range []struct {
		taker        string
		wall, uptime int64
		boot         string
		expiredAgo   string
		left         int64
	}{
		{"after a crash", 1_010_001, 1, "b", "1 ms", 0},
		{"after a crash, with a clock that is a little behind", 1_009_900, 1, "b", "1 ms", 0},
		{"after a jump", 1_004_000, 1, "b", "1 h", 6000},
		{"after a jump of the common machine", 4_604_000, 54_000, "a", "1 h", 6000},
		{"after a crash on the common machine", 4_604_000, 3_654_000, "a", "1 h", 0},
		{"on another machine that has just started", 4_604_000, 54_000, "b", "1 h", 0},
		{"with a clock that is far behind", 5, 1, "b", "1 ms", 10_000},
	} {
		s.sql("DELETE FROM @.leases")
		s.sql(withClocks(1_000_000, "a", 50_000, "SELECT @.acquire('job', 'id', '10 s', '', false, false, false)"))
		reaped := s.sql(withClocks(c.wall, c.boot, c.uptime, fmt.Sprintf(`UPDATE @.leases SET expires = now() - interval '%s';
			SELECT @.reap('job', now()); SELECT FROM @.leases WHERE expires = now() + interval '%d ms' OR %[2]d = 0`, c.expiredAgo, c.left)))
		if (reaped == 1) != (c.left > 0) {
			t.Errorf("a taker %s leaves %d rows, want the lease put back for %d ms", c.taker, reaped, c.left)
		}
	}
}

func TestALateRenewalKeepsANewerTrace(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	const renew = "SELECT @.renew('job', 'id', '10 s')"
	s.sql(withClocks(1_000_000, "a", 50_000, "SELECT @.acquire('job', 'id', '10 s', '', false, false, false)"))
	s.sql(withClocks(7, "a", 56_000, renew)) // the wall clock was set back
	s.sql(withClocks(1_003_000, "a", 53_000, renew))
	if s.sql("SELECT FROM @.leases WHERE state = 'held 10000 7 a 56000'") != 1 {
		t.Error("the trace is not that of the latest renewal")
	}
}

func TestATraceWhoseClocksAreAheadTakesALongerTTL(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.sql(withClocks(4_600_000, "a", 50_000, "SELECT @.acquire('job', 'id', '10 s', '', false, false, false)"))
	s.sql(withClocks(1_000_000, "b", 1, "SELECT @.adopt('job', 'next', '25 s', '', false, 'id')"))
	if s.sql("SELECT FROM @.leases WHERE state = 'held 25000 4600000 a 50000'") != 1 {
		t.Error("the trace does not have the later clocks and the longer TTL")
	}
}

// The holder runs on the server's machine, which steps twice. A client on another machine comes in between.
func TestALeaseThatWasPutBackKeepsTheHoldersUptime(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	reap := jumpSQL("1 h") + "; SELECT @.reap('job', now())"
	s.sql(withClocks(1_000_000, "a", 50_000, "SELECT @.acquire('job', 'id', '10 s', '', false, false, false)"))
	s.sql(withClocks(1_004_000, "b", 1, reap))
	s.sql(withClocks(8_207_000, "a", 57_000, reap))
	if s.sql("SELECT FROM @.leases WHERE state = 'broken 3000 8207000 a 0 disputed'") != 1 {
		t.Error("the lease was not put back for the 3 s that it has left")
	}
}

// Clones of one snapshot share the boot id, and all begin at the same uptime.
func TestOnlyTheFirstCloneOfAMachineDisputesALease(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	reap := jumpSQL("11 s") + "; SELECT @.reap('job', now()); TABLE @.leases"
	s.sql(withClocks(1_000_000, "a", 50_000, "SELECT @.acquire('job', 'id', '10 s', '', false, false, false)"))
	if first, second := s.sql(withClocks(1_009_900, "a", 50_000, reap)), s.sql(withClocks(1_022_000, "a", 50_000, reap)); first != 1 || second != 0 {
		t.Errorf("two clones leave %d and %d rows, want 1 and 0", first, second)
	}
}

func TestOnlyAHoldUntilADateHasNoUptime(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	end := time.Now().Add(time.Hour)
	s.must(s.takeNamed("duration", redlock.Exclusive).KeepUntil(t.Context(), end))
	s.must(s.takeNamed("date", redlock.Exclusive).KeepUntil(t.Context(), end.Round(0)))
	if s.sql("SELECT FROM @.leases WHERE state LIKE 'kept %' AND (state LIKE '% 0') = (name = 'date')") != 2 {
		t.Error("the traces do not tell a date from a duration")
	}
}

func TestALeaseThatExpiresDuringTheTakersLoginIsNotDisputed(t *testing.T) {
	testaid.Nightly(t, "the delayed login leaves only a second of its timeout")
	t.Parallel()
	s, _ := newSetup(t).onOwn(server.Copy)
	s.options.TTL = 1500 * time.Millisecond
	holder := s.open()
	s.must(holder.Ping(t.Context()))
	s.sql("ALTER SYSTEM SET pre_auth_delay = 2")
	s.sql("SELECT pg_reload_conf()")
	s.await("SELECT WHERE current_setting('pre_auth_delay') = '2s'")
	lease, err := holder.TryAcquire(t.Context(), "job", nil)
	s.must(err)
	_, err = lease.Handle()
	s.must(err)
	s.options.TTL = testTimeout
	_, err = s.at(s.url+"?sslmode=disable").open().TryAcquire(t.Context(), "job", nil)
	s.must(err)
}
