package integration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
)

// tenure is how long somebody believed to hold a name: from the return of
// Acquire to the earliest of the call of Release, the end of the lease's
// context, and the deadline.
type tenure struct {
	from, to time.Time
	token    uint64
	by       string
}

// tenures collects those of one name.
type tenures struct {
	mu  sync.Mutex
	all []tenure
}

// work holds l for a while, or until it ends, and notes it.
func (ts *tenures) work(l *redlock.Lease, by string, d time.Duration) {
	from := time.Now()
	select {
	case <-time.After(d):
	case <-l.Context().Done():
	}
	to := time.Now()
	if deadline := l.Deadline(); deadline.Before(to) {
		to = deadline
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.all = append(ts.all, tenure{from, to, uint64(l.Token()), by})
}

// count is how many there were.
func (ts *tenures) count() int {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return len(ts.all)
}

// check fails if two overlap or their tokens are out of order.
func (ts *tenures) check(t testing.TB) {
	t.Helper()
	slices.SortFunc(ts.all, func(a, b tenure) int { return a.from.Compare(b.from) })
	for i := 1; i < len(ts.all); i++ {
		before, after := ts.all[i-1], ts.all[i]
		if after.from.Before(before.to) {
			t.Errorf("two holders for %v: %s and %s", before.to.Sub(after.from), before.by, after.by)
		}
		if after.token <= before.token {
			t.Errorf("token %d of %s after %d of %s", after.token, after.by, before.token, before.by)
		}
	}
}

// TestNeverTwoHoldersAtScale goes over the combinations of wait, TTL and renewal, which
// contend for names with each other.
// Faults: B22.
func TestNeverTwoHoldersAtScale(t *testing.T) {
	testaid.Nightly(t, "thirty clients fill the processors")
	const short, names = 100 * time.Millisecond, 5
	rs := start(t, 3)
	var held [names]tenures
	var mu sync.Mutex
	got := map[string]int{}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	contend := func(lk *redlock.Locker, name int, by string, o redlock.AcquireOptions) {
		for ctx.Err() == nil {
			l, err := lk.Acquire(ctx, fmt.Sprint("x", name), &o)
			if err != nil {
				wantErrors(t, err, nil, redlock.ErrBadOption, redlock.ErrMismatch, redlock.ErrUnfit)
				elapse(20 * time.Millisecond) // as a caller does that comes again
				continue
			}
			held[name].work(l, by, max(o.TTL, short)/10)
			mu.Lock()
			got[by]++
			mu.Unlock()
			if err := l.Release(ctx); err != nil && !errors.Is(err, redlock.ErrLost) && !errors.Is(err, redlock.ErrNoQuorum) {
				t.Error(err)
			}
		}
	}
	var wg sync.WaitGroup
	combinations := 0
	for _, wait := range []time.Duration{redlock.NoWait, 0, time.Millisecond, short / 2, 2 * short} {
		for _, ttl := range []time.Duration{0, 20 * time.Millisecond, short} {
			for _, once := range []bool{false, true} {
				by := fmt.Sprintf("wait %v, TTL %v, no renewal %v", wait, ttl, once)
				name := combinations % names
				combinations++
				lk := rs.open(&redlock.Options{TTL: 3 * short})
				wg.Go(func() {
					contend(lk, name, by, redlock.AcquireOptions{Wait: wait, TTL: ttl, NoRenew: once, MinValidity: ttl / 4})
				})
			}
		}
	}
	await.True(t, 3*patience, "enough tenures to tell", func() bool {
		total := 0
		for name := range held {
			total += held[name].count()
		}
		mu.Lock()
		defer mu.Unlock()
		return total >= scaled(100, 2000) && len(got) >= combinations/2
	})
	cancel()
	wg.Wait()
	for name := range held {
		held[name].check(t)
	}
	t.Logf("tenures by combination: %v", got)
	rs.awaitNoLeases(rs.All()...)
}

// Faults: B68.
func TestHeldAndNoQuorumAreToldApart(t *testing.T) {
	t.Parallel()
	const occupied = 500 * time.Millisecond
	rs := start(t, 5) // each case kills more of them
	lk := rs.open(&redlock.Options{ConnectWait: time.Second})
	for _, tt := range []struct {
		name        string
		taken, down []int
		try         error // nil: gets the lease at once
		lock        error // nil: gets the lease, after the holder if need be
	}{
		{"free", nil, nil, nil, nil},
		{"taken on some", []int{0, 1}, nil, nil, nil},
		{"taken on a quorum", []int{0, 1, 2}, nil, redlock.ErrHeld, nil},
		{"taken on all", []int{0, 1, 2, 3, 4}, nil, redlock.ErrHeld, nil},
		{"taken on all but one that is down", []int{0, 1, 2, 3}, []int{4}, redlock.ErrHeld, nil},
		{"down on some", nil, []int{3, 4}, nil, nil},
		{"taken on the others that are not down", []int{0, 1, 2}, []int{3, 4}, redlock.ErrHeld, nil},
		{"down on most", nil, []int{2, 3, 4}, redlock.ErrNoQuorum, redlock.ErrNoQuorum},
		{"down on all", nil, []int{0, 1, 2, 3, 4}, redlock.ErrNoQuorum, redlock.ErrNoQuorum},
	} {
		t.Run(tt.name, func(t *testing.T) {
			rs.Kill(tt.down...)
			for round := range 5 {
				name := fmt.Sprint(tt.name, round)
				rs.occupy(name, "e", time.Minute, tt.taken...)
				expect(t, tt.try, func() (*redlock.Lease, error) { return lk.TryAcquire(t.Context(), name, nil) })
				if errors.Is(tt.try, redlock.ErrNoQuorum) {
					break // takes the ConnectWait each time
				}
			}
			rs.occupy(tt.name, "e", occupied, tt.taken...)
			expect(t, tt.lock, func() (*redlock.Lease, error) { return lk.Acquire(t.Context(), tt.name, nil) })
		})
	}
}

// expect fails unless acquire gets a lease (want is nil) or the error.
func expect(t testing.TB, want error, acquire func() (*redlock.Lease, error)) {
	t.Helper()
	l, err := acquire()
	switch {
	case want == nil && err != nil:
		t.Error(err)
	case want == nil:
		release(t, l)
	case err == nil:
		t.Errorf("got a lease, want %v", want)
		release(t, l)
	default:
		for _, other := range []error{redlock.ErrHeld, redlock.ErrNoQuorum} {
			if errors.Is(err, other) != (other == want) {
				t.Errorf("%v, want %q only", err, want)
			}
		}
	}
}

// TestHeldIsToldWhateverTheOrderOfAnswers: with two of five nodes down the
// first refusal decides the round, before the others say who the holder is. The
// caller must hear ErrHeld all the same, and a waiter must go on waiting.
func TestHeldIsToldWhateverTheOrderOfAnswers(t *testing.T) {
	t.Parallel()
	rs := startProxied(t, 5)
	holder, lk := rs.open(nil), rs.open(&redlock.Options{ConnectWait: time.Second})
	warmUp(t, holder)
	warmUp(t, lk)
	l := mustAcquire(t, holder, "x", &redlock.AcquireOptions{TTL: longTTL, Owner: "holder"})
	rs.awaitLease("x", rs.All()...)
	rs.SetRoundTrip(40*time.Millisecond, 1, 2)
	rs.Kill(3, 4)
	for range 5 {
		_, err := lk.TryAcquire(t.Context(), "x", nil)
		wantErrors(t, err, []error{redlock.ErrHeld}, redlock.ErrNoQuorum)
	}
	ctx, cancel := context.WithTimeout(t.Context(), answerTime)
	defer cancel()
	_, err := lk.Acquire(ctx, "x", nil)
	wantErrors(t, err, []error{context.DeadlineExceeded, redlock.ErrHeld}, redlock.ErrNoQuorum)
	release(t, l)
}

// operations is how many frames and scripts node i has carried out.
func (rs *redisServers) operations(i int) int { return rs.calls(i, "set") + rs.scripts(i) }

// scripts is how many scripts node i has run.
func (rs *redisServers) scripts(i int) int { return rs.calls(i, "evalsha") + rs.calls(i, "eval") }

// calls is how often node i has carried out a command, in a script or not.
func (rs *redisServers) calls(i int, command string) int {
	rs.T.Helper()
	_, rest, found := strings.Cut(rs.Text(i, "INFO", "commandstats"), "cmdstat_"+command+":calls=")
	if !found {
		return 0
	}
	digits, _, _ := strings.Cut(rest, ",")
	n, err := strconv.Atoi(digits)
	if err != nil {
		rs.T.Fatal(err)
	}
	return n
}

// TestAHerdIsServed: clients that start at the same instant split the votes at
// first, and yet all of them are served.
// Faults: B71.
func TestAHerdIsServed(t *testing.T) {
	t.Parallel()
	const clients = 10
	rs := startProxied(t, 3)
	var lockers []*redlock.Locker
	for range clients {
		lk := rs.open(nil)
		warmUp(t, lk)
		lockers = append(lockers, lk)
	}
	rs.SetRoundTrip(5*time.Millisecond, rs.All()...)
	var ts tenures
	var wg sync.WaitGroup
	for i, lk := range lockers {
		wg.Go(func() {
			l := mustAcquire(t, lk, "x", nil)
			ts.work(l, fmt.Sprint("client ", i), time.Millisecond)
			release(t, l)
		})
	}
	wg.Wait()
	ts.check(t)
	if len(ts.all) != clients {
		t.Fatalf("%d of %d served", len(ts.all), clients)
	}
}

// TestOneWinnerOfManyTries: of hosts that try at the same second one wins, and
// the others hear that the name is held.
func TestOneWinnerOfManyTries(t *testing.T) {
	testaid.Nightly(t, "callers compete for only a second, so a stall can leave no winner")
	t.Parallel()
	for _, n := range []int{2, 3, 4, 5} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			rs := start(t, n)
			var lockers []*redlock.Locker
			for range 5 {
				lockers = append(lockers, rs.open(nil))
				warmUp(t, lockers[len(lockers)-1])
			}
			for round := range 8 {
				name := fmt.Sprint("x", round)
				won := make(chan *redlock.Lease, len(lockers))
				var wg sync.WaitGroup
				for _, lk := range lockers {
					wg.Go(func() {
						l, err := lk.TryAcquire(t.Context(), name, nil)
						if err != nil {
							wantErrors(t, err, []error{redlock.ErrHeld})
							return
						}
						won <- l
					})
				}
				wg.Wait()
				close(won)
				if len(won) != 1 {
					t.Errorf("round %d: %d winners", round, len(won))
				}
				for l := range won {
					release(t, l)
				}
			}
		})
	}
}

// TestLoadedServersAreAnOutageAtScale: servers too busy to answer in time are an outage of
// nodes, never the caller's deadline, and leave nothing.
// Faults: B66.
func TestLoadedServersAreAnOutageAtScale(t *testing.T) {
	testaid.Nightly(t, "its node timeout is a few milliseconds")
	tries := scaled(200, 2000)
	rs := start(t, 5)
	lk := openAsIs(t, rs.URLs(), &redlock.Options{NodeTimeout: 20 * time.Millisecond})
	warmUp(t, lk)
	busy, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	for _, i := range rs.All() {
		rs.Do(i, "PING")
		load.Go(func() {
			for busy.Err() == nil {
				rs.Do(i, "EVAL", "local t = redis.call('TIME') local s = t[1] * 1e6 + t[2] "+
					"repeat t = redis.call('TIME') until t[1] * 1e6 + t[2] > s + 15000 return 1", "0")
			}
		})
	}
	var mu sync.Mutex
	outcomes := map[string]int{}
	note := func(what string) {
		mu.Lock()
		outcomes[what]++
		mu.Unlock()
	}
	inParallel(tries, tries, func(i int) {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		own := i%4 == 0 // has a deadline of its own
		if own {
			ctx, cancel = context.WithTimeout(ctx, 30*time.Millisecond)
			defer cancel()
		}
		l, err := lk.TryAcquire(ctx, fmt.Sprint("x", i), &redlock.AcquireOptions{TTL: longTTL, MaxAttempts: 5})
		switch {
		case err == nil:
			note("lease")
			if err := l.Release(context.Background()); err != nil {
				wantErrors(t, err, []error{redlock.ErrNoQuorum}, context.DeadlineExceeded)
			}
		case errors.Is(err, context.DeadlineExceeded):
			note("own deadline")
			if !own {
				t.Errorf("a caller without a deadline got %v", err)
			}
		default:
			note("no quorum")
			wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld)
		}
	})
	stop()
	load.Wait()
	t.Logf("outcomes: %v", outcomes)
	rs.awaitNoLeases(rs.All()...)
}

// TestWaitersGetItAfterTheHolder is the least that waiting is for.
func TestWaitersGetItAfterTheHolder(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	a, b := rs.open(nil), rs.open(nil)
	for name, end := range map[string]func(*redlock.Lease){
		"released": func(l *redlock.Lease) { release(t, l) },
		"expires":  func(*redlock.Lease) {},
	} {
		l := mustAcquire(t, a, name, &redlock.AcquireOptions{TTL: firmTTL, NoRenew: true})
		waiting := make(chan struct{}, 1000)
		got := make(chan *redlock.Lease, 1)
		go func() {
			got <- mustAcquire(t, b, name, &redlock.AcquireOptions{OnWait: func(redlock.Wait) { waiting <- struct{}{} }})
		}()
		<-waiting
		end(l)
		await.True(t, patience, "the waiter has it", func() bool { return len(got) > 0 })
		release(t, <-got)
	}
}
