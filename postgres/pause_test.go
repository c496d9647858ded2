//go:build linux

package postgres

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
)

// minPause is how long the SQL function paused refuses even the shortest lease.
const minPause = 30 * time.Second

// impatient returns a copy of s whose Lockers have a short TTL, and report a pause instead of waiting for it.
func (s setup) impatient() setup {
	s.options.TTL, s.options.FailFast = 10*time.Second, true
	return s
}

// installAged creates the tables as if that had happened age ago.
func (s setup) installAged(age time.Duration) {
	s.sql(schemaSQL)
	s.agePause(age)
}

// agePause moves the start of the pause back.
func (s setup) agePause(age time.Duration) {
	s.sql(fmt.Sprintf("UPDATE @.counters SET token = token - %d WHERE slot < 0", age.Microseconds()))
}

// wantPause demands that err is a pause with somewhat less than most left.
func (s setup) wantPause(err error, most time.Duration) {
	s.Helper()
	pause, ok := errors.AsType[*driver.PausedError](err)
	if !ok || !errors.Is(err, redlock.ErrQuarantined) || pause.Left > most || pause.Left < most-20*time.Second {
		s.Fatalf("got the error %v, want a pause of just under %v", err, most)
	}
}

func TestInitAfterALossGrantsNoHeldLock(t *testing.T) {
	t.Parallel()
	concurrentInits := func(s setup) {
		var inits sync.WaitGroup
		for range 4 {
			lk := s.open()
			inits.Go(func() {
				if states, err := lk.Init(s.Context(), nil); states[0].Standing != redlock.StandingQuarantined {
					s.Errorf("Init = %+v, %v; want a quarantine", states, err)
				}
			})
		}
		inits.Wait()
	}
	migration := func(s setup) {
		sql, err := Schema(s.options.Namespace)
		s.must(err)
		s.sql(sql)
	}
	for _, loss := range []string{"DROP SCHEMA @ CASCADE", "DROP TABLE @.leases CASCADE"} {
		for name, install := range map[string]func(setup){"Init": concurrentInits, "Schema": migration} {
			t.Run(loss+", "+name, func(t *testing.T) {
				s := newSetup(t).impatient()
				s.take(s.open())
				s.sql(loss)
				install(s)

				lk := s.open()
				for _, mode := range []redlock.Mode{redlock.Exclusive, redlock.Shared} {
					_, err := lk.TryAcquire(t.Context(), "job", &redlock.AcquireOptions{Mode: mode})
					s.wantPause(err, minPause)
				}
				s.wantPause(lk.Ping(t.Context()), minPause)
				s.finds("pause", backend.SeverityFailure)
				// Clients that know of no pause call the same function.
				if s.sql("SELECT WHERE @.acquire('job', 'id', '1 s', '', false, false, false) ->> 'token' IS NULL") != 1 {
					t.Error("acquire in SQL has granted the lock")
				}
			})
		}
	}
}

func TestInitContinuesAPauseAndReturnsOnceLocksWork(t *testing.T) {
	t.Parallel()
	s := blankSetup(t)
	s.options.TTL = 10 * time.Second
	const left = 2 * time.Second
	began := time.Now()
	s.installAged(minPause - left)
	s.sql("DROP FUNCTION @.list") // a repair must not restart the pause
	ctx, cancel := context.WithTimeout(t.Context(), minPause-left)
	defer cancel()
	waiter, waited := s.open(), make(chan error, 1)
	go func() {
		_, err := waiter.TryAcquire(ctx, "other", nil)
		waited <- err
	}()

	_, err := s.open().Init(ctx, nil)
	s.must(err)
	if took := time.Since(began); took < left {
		t.Errorf("Init returned after %v, want at least %v", took, left)
	}
	s.impatient().cycle(0)
	s.must(<-waited)
}

func TestALongLeaseWaitsForItsTTLAndHoldsUpNoOthers(t *testing.T) {
	t.Parallel()
	s := blankSetup(t).impatient()
	s.installAged(time.Minute)
	st, _ := s.store()
	try := func(name string, ttl time.Duration) (driver.Turn, error) {
		c := st.Claim(contract.Request{Name: name, TTL: ttl, NoWait: true}, func() {})
		defer c.Close()
		return c.Try(t.Context())
	}
	var tries sync.WaitGroup
	for i := range 20 { // so that they share batches
		tries.Go(func() {
			if _, err := try(fmt.Sprint("long", i), time.Hour); !errors.Is(err, redlock.ErrQuarantined) {
				t.Errorf("a try with a TTL of an hour = %v, want ErrQuarantined", err)
			}
		})
		tries.Go(func() {
			if turn, err := try(fmt.Sprint("short", i), time.Minute); turn.Token == 0 {
				t.Errorf("a try with a TTL of a minute = %+v, %v; want a lease", turn, err)
			}
		})
	}
	tries.Wait()
	lease := s.take(s.open())
	s.must(lease.KeepUntil(t.Context(), time.Now().Add(time.Hour)))

	s.options.TTL = time.Hour
	_, err := s.open().TryAcquire(t.Context(), "long", nil)
	s.wantPause(err, 59*time.Minute)
	_, err = s.open().Init(t.Context(), nil)
	s.wantPause(err, 59*time.Minute)
}

func TestForceEndsAPauseEvenBesideATransaction(t *testing.T) {
	t.Parallel()
	s := blankSetup(t).impatient()
	s.installAged(time.Minute)
	s.pinned(s.take(s.open()))
	s.options.TTL = time.Hour
	user := s.as(s.newUser())

	s.want(user.open().Ping(t.Context()), redlock.ErrQuarantined)
	user.initialize()
	_, err := user.open().TryAcquire(t.Context(), "long", nil)
	s.must(err)
}

func TestAnUpgradeCausesNoPause(t *testing.T) {
	onFormerRevisions(t, func(s setup, _ int) {
		_, err := s.impatient().open().Init(s.Context(), nil)
		s.must(err)
		s.impatient().cycle(0)
	})
}

func TestWaitersKeepTheirOrderThroughAPause(t *testing.T) {
	t.Parallel()
	s := blankSetup(t).impatient()
	s.installAged(0)
	first, second := s.caller(), s.caller()
	for _, c := range []*caller{first, second, first} {
		_, err := c.Try(t.Context())
		s.want(err, redlock.ErrQuarantined)
	}
	s.initialize()
	second.try(false)
	first.try(true)
}

func TestAClockThatIsSetBackLengthensNoPause(t *testing.T) {
	t.Parallel()
	s := blankSetup(t).impatient()
	s.installAged(-time.Hour)
	s.wantPause(s.open().Ping(t.Context()), minPause)
	s.agePause(minPause)
	s.cycle(0)
}
