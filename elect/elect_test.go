package elect_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/fence"
	"example.com/redlock/locktest"
)

// election runs candidates whose work takes a second to stop, and fails the test if two overlap.
type election struct {
	t       *testing.T
	service *locktest.Service
	// locker is a separate Locker that no member uses.
	locker  *redlock.Locker
	terms   chan term
	working atomic.Int32
}

type term struct {
	owner string
	token fence.Token
	ctx   context.Context
}

// member is a running candidate.
type member struct {
	*elect.Candidate
	locker *redlock.Locker
	stop   func()
	result chan error

	mu      sync.Mutex // guards what follows
	leaders []string
	errs    []error
}

func newElection(t *testing.T) *election {
	lk, service := locktest.New(t, 3, nil)
	return &election{t: t, service: service, locker: lk, terms: make(chan term, 100)}
}

// join starts a candidate, and returns when it leads or waits.
func (e *election) join(owner string) *member {
	ctx, stop := context.WithCancel(e.t.Context())
	m := &member{locker: e.service.Open(e.t, nil), stop: stop, result: make(chan error, 1)}
	m.Candidate = elect.New(m.locker, "x", &elect.Options{
		Owner: owner,
		OnLeader: func(leader string) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.leaders = append(m.leaders, leader)
		},
		OnError: func(err error) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.errs = append(m.errs, err)
		},
	})
	var wg sync.WaitGroup
	wg.Go(func() { m.result <- m.Run(ctx, e.work) })
	e.t.Cleanup(wg.Wait)
	time.Sleep(time.Second)
	return m
}

func (e *election) work(ctx context.Context, l *redlock.Lease) error {
	defer e.working.Add(-1)
	if e.working.Add(1) != 1 {
		e.t.Errorf("%s became the leader while another leader was still working", l.Owner())
	}
	e.terms <- term{l.Owner(), l.Token(), ctx}
	<-ctx.Done()
	if !errors.Is(context.Cause(ctx), redlock.ErrLost) { // after a loss, the successor does not wait for this work to stop
		time.Sleep(time.Second)
	}
	return fmt.Errorf("work: %w", ctx.Err())
}

// next returns the next term, which must begin within a minute.
func (e *election) next() term {
	e.t.Helper()
	select {
	case next := <-e.terms:
		return next
	case <-time.After(time.Minute):
		e.t.Fatal("no candidate became the leader within a minute")
		return term{}
	}
}

func (e *election) setDown(down bool) {
	for _, node := range e.service.Nodes {
		node.Down(down)
	}
}

func (m *member) saw(reason error) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.errs, func(err error) bool { return errors.Is(err, reason) })
}

func wantLeader(t *testing.T, leader string, members ...*member) {
	t.Helper()
	for i, m := range members {
		if got := m.Leader(); got != leader {
			t.Errorf("member %d: Leader = %q, want %q", i, got, leader)
		}
	}
}

// Metrics would otherwise count a standby's retries as failed calls, and raise an alert for a restart that hurt no one.
func TestTheObserverSeesOneWaitThroughAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newElection(t)
		var began, failed, acquired, retried atomic.Int32
		counts := map[redlock.EventKind]*atomic.Int32{
			redlock.EventAcquiring: &began, redlock.EventAcquireFailed: &failed, redlock.EventAcquired: &acquired,
		}
		lk := e.service.Open(t, &redlock.Options{FailFast: true, Observer: func(event redlock.Event) {
			if count := counts[event.Kind]; count != nil {
				count.Add(1)
			}
		}})
		e.setDown(true)
		time.AfterFunc(time.Minute, func() { e.setDown(false) })
		candidate := elect.New(lk, "x", &elect.Options{OnError: func(error) { retried.Add(1) }})
		if err := candidate.Run(t.Context(), func(context.Context, *redlock.Lease) error { return nil }); err != nil {
			t.Fatal(err)
		}
		if began.Load() != 1 || failed.Load() != 0 || acquired.Load() != 1 || retried.Load() < 10 {
			t.Errorf("%d waits began, %d failed and %d succeeded, with %d calls of OnError; want 1, 0 and 1, with many calls",
				began.Load(), failed.Load(), acquired.Load(), retried.Load())
		}
	})
}

func TestALeaderIsElectedAfterALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newElection(t)
		a, b := e.join("a"), e.join("b")
		before := e.next()

		e.setDown(true)
		time.Sleep(time.Minute)
		if !errors.Is(context.Cause(before.ctx), redlock.ErrLost) || a.IsLeader() {
			t.Errorf("during the outage: cause = %v, IsLeader = %v; want ErrLost, false", context.Cause(before.ctx), a.IsLeader())
		}
		wantLeader(t, "", a, b)
		if !a.saw(redlock.ErrLost) || !b.saw(redlock.ErrNoQuorum) {
			t.Errorf("OnError got the leader's ErrLost: %v, and the follower's ErrNoQuorum: %v; want both", a.saw(redlock.ErrLost), b.saw(redlock.ErrNoQuorum))
		}

		e.setDown(false)
		after := e.next()
		if after.token <= before.token {
			t.Errorf("token after the outage = %d, want more than %d", after.token, before.token)
		}
		time.Sleep(20 * time.Second)
		wantLeader(t, after.owner, a, b)
	})
}

func TestStepDownPassesTheLeadAlongTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newElection(t)
		owners := []string{"a", "b", "c", "d"}
		var members []*member
		for _, owner := range owners {
			members = append(members, e.join(owner))
		}
		for i := range 2 * len(owners) {
			leader := members[i%len(owners)]
			now := e.next()
			if now.owner != owners[i%len(owners)] || !leader.IsLeader() {
				t.Fatalf("term %d: owner = %q, IsLeader = %v; want %q, true", i, now.owner, leader.IsLeader(), owners[i%len(owners)])
			}
			time.Sleep(10 * time.Second / 3) // a third of the TTL
			wantLeader(t, now.owner, members...)

			members[(i+1)%len(owners)].StepDown() // has no effect on a follower
			leader.StepDown()
			if context.Cause(now.ctx) != elect.ErrSteppedDown || leader.IsLeader() || leader.Leader() != "" {
				t.Errorf("after StepDown: cause = %v, IsLeader = %v, Leader = %q; want ErrSteppedDown and no leader", context.Cause(now.ctx), leader.IsLeader(), leader.Leader())
			}
		}
		if members[0].saw(context.Canceled) {
			t.Error("a step down was reported as an error")
		}
	})
}

func TestOnLeaderIsCalledOncePerChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newElection(t)
		a, b := e.join("a"), e.join("b")
		time.Sleep(time.Minute)
		a.stop()
		time.Sleep(time.Minute)
		b.stop()
		for m, want := range map[*member][]string{a: {"a", ""}, b: {"a", "b", ""}} {
			if err := <-m.result; err != context.Canceled || !slices.Equal(m.leaders, want) {
				t.Errorf("Run = %v with leaders %q, want context.Canceled with %q", err, m.leaders, want)
			}
		}
	})
}

// The lease that a crashed process has left behind has the label of its successor.
func TestACandidateNamesItselfOnlyWhileItLeads(t *testing.T) {
	for source, c := range map[string]struct {
		locker    redlock.Options
		candidate elect.Options
	}{
		"candidate": {redlock.Options{Owner: "unused"}, elect.Options{Owner: "a"}},
		"Locker":    {locker: redlock.Options{Owner: "a"}},
		"default":   {},
	} {
		t.Run(source, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				crashed, service := locktest.New(t, 3, &c.locker)
				left, err := crashed.Acquire(t.Context(), "x", &redlock.AcquireOptions{Owner: c.candidate.Owner, NoRenew: true})
				if err != nil {
					t.Fatal(err)
				}
				var candidate *elect.Candidate
				var leaders []string
				c.candidate.OnLeader = func(owner string) {
					leaders = append(leaders, owner)
					if owner != "" && !candidate.IsLeader() {
						t.Errorf("OnLeader got %q from a candidate that does not lead", owner)
					}
				}
				candidate = elect.New(service.Open(t, &c.locker), "x", &c.candidate)
				time.AfterFunc(3*time.Second, func() {
					if got := candidate.Leader(); got != "" {
						t.Errorf("Leader = %q while the candidate waits, want none", got)
					}
				})
				err = candidate.Run(t.Context(), func(context.Context, *redlock.Lease) error { return nil })
				if want := []string{left.Owner(), ""}; err != nil || !slices.Equal(leaders, want) {
					t.Errorf("Run = %v with leaders %q, want nil with %q", err, leaders, want)
				}
			})
		})
	}
}

func TestCandidatesOfOneLockerNameEachOtherOnlyByDifferentLabels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, &redlock.Options{Owner: "a"})
		for _, c := range []struct{ owner, want string }{{"", "a"}, {"", ""}, {"b", "a"}} {
			candidate := elect.New(lk, "x", &elect.Options{Owner: c.owner})
			go candidate.Run(t.Context(), untilTermEnds)
			time.Sleep(time.Second)
			if got := candidate.Leader(); got != c.want {
				t.Errorf("Owner %q, IsLeader %v: Leader = %q, want %q", c.owner, candidate.IsLeader(), got, c.want)
			}
		}
	})
}

func TestALeaderStaysForLongerThanADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, &redlock.Options{MaxTTL: time.Hour, TTL: time.Hour})
		err := elect.New(lk, "x", nil).Run(t.Context(), func(ctx context.Context, _ *redlock.Lease) error {
			select {
			case <-ctx.Done():
				t.Fatalf("the term ended with %v, want it to last 25 hours", context.Cause(ctx))
			case <-time.After(25 * time.Hour):
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestRunReturnsWhenWorkReturnsDuringItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		candidate := elect.New(lk, "x", nil)
		// A fenced write may detect a loss before the lease does. Such errors end only the term.
		results := []error{fmt.Errorf("write: %w", redlock.ErrLost), fmt.Errorf("write: %w", fence.ErrStale), io.EOF, nil}
		work := func(context.Context, *redlock.Lease) error {
			result := results[0]
			results = results[1:]
			return result
		}
		for _, want := range []error{io.EOF, nil} {
			if err := candidate.Run(t.Context(), work); err != want {
				t.Errorf("Run: %v, want %v", err, want)
			}
			if st, err := lk.Inspect(t.Context(), "x"); err != nil || st.Held {
				t.Errorf("Inspect after Run = %+v, %v; want a free lock", st, err)
			}
		}
	})
}

func TestWorkThatReleasesItsLeaseHasFinished(t *testing.T) {
	for name, c := range map[string]struct {
		// beforeRelease may end the term for another reason.
		beforeRelease func(candidate *elect.Candidate, shutDown func()) error
		terms         int
		want          error
	}{
		"finished":     {func(*elect.Candidate, func()) error { return nil }, 1, nil},
		"failed":       {func(*elect.Candidate, func()) error { return io.EOF }, 1, io.EOF},
		"gave up":      {func(*elect.Candidate, func()) error { return context.Canceled }, 1, redlock.ErrReleased},
		"stale":        {func(*elect.Candidate, func()) error { return fence.ErrStale }, 3, nil},
		"stepped down": {func(candidate *elect.Candidate, _ func()) error { candidate.StepDown(); return nil }, 3, nil},
		"shut down":    {func(_ *elect.Candidate, shutDown func()) error { shutDown(); return nil }, 1, context.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, _ := locktest.New(t, 1, nil)
				candidate := elect.New(lk, "x", nil)
				ctx, shutDown := context.WithCancel(t.Context())
				defer shutDown()
				terms := 0
				err := candidate.Run(ctx, func(ctx context.Context, l *redlock.Lease) error {
					if terms++; terms == 3 {
						return nil
					}
					defer l.Release(ctx)
					return c.beforeRelease(candidate, shutDown)
				})
				if terms != c.terms || !errors.Is(err, c.want) {
					t.Errorf("Run returned %v after %d terms, want %v after %d", err, terms, c.want, c.terms)
				}
			})
		})
	}
}

func TestAnErrorAtShutdownIsNotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		ctx, stop := context.WithCancel(t.Context())
		err := elect.New(lk, "x", nil).Run(ctx, func(context.Context, *redlock.Lease) error {
			stop()
			return io.ErrShortWrite
		})
		if !errors.Is(err, context.Canceled) || !errors.Is(err, io.ErrShortWrite) {
			t.Errorf("Run = %v, want both context.Canceled and io.ErrShortWrite", err)
		}
	})
}

// The first term ends with StepDown, and the second with a shutdown whose cause is itself a joined error.
func TestOnlyTheErrorsOfTheContextAreSilent(t *testing.T) {
	errSave := errors.New("not saved")
	for name, c := range map[string]struct {
		result func(err, cause error) error
		silent bool
	}{
		"joined":             {result: func(err, _ error) error { return errors.Join(err, errSave) }},
		"joined to cause":    {result: func(_, cause error) error { return errors.Join(errSave, cause) }},
		"wrapped together":   {result: func(err, _ error) error { return fmt.Errorf("%w after %w", errSave, err) }},
		"joined and wrapped": {result: func(err, _ error) error { return fmt.Errorf("work: %w", errors.Join(err, errSave)) }},
		"joined twice":       {result: func(err, cause error) error { return errors.Join(cause, errors.Join(err, errSave)) }},

		"wrapped":       {func(err, _ error) error { return fmt.Errorf("work: %w", err) }, true},
		"wrapped cause": {func(_, cause error) error { return fmt.Errorf("work: %w", cause) }, true},
		"joined to nil": {func(err, _ error) error { return errors.Join(err, nil) }, true},
		"both":          {func(err, cause error) error { return errors.Join(fmt.Errorf("work: %w", err), cause) }, true},
		"cancelled wait": {func(err, _ error) error {
			return &redlock.QuorumError{Op: "acquire", Name: "y", Reasons: []error{err, redlock.ErrHeld}}
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, _ := locktest.New(t, 1, nil)
				var reported error
				candidate := elect.New(lk, "x", &elect.Options{OnError: func(err error) { reported = err }})
				ctx, stop := context.WithCancelCause(t.Context())
				time.AfterFunc(time.Second, candidate.StepDown)
				time.AfterFunc(3*time.Second, func() { stop(errors.Join(io.EOF, io.ErrClosedPipe)) })
				err := candidate.Run(ctx, func(ctx context.Context, _ *redlock.Lease) error {
					<-ctx.Done()
					return c.result(ctx.Err(), context.Cause(ctx))
				})
				switch {
				case c.silent && (reported != nil || err != context.Canceled):
					t.Errorf("OnError got %q and Run = %q, want nothing and context.Canceled", reported, err)
				case !c.silent && (!errors.Is(reported, errSave) || !errors.Is(err, errSave) || !errors.Is(err, context.Canceled)):
					t.Errorf("OnError got %q and Run = %q, want the work's error in both, and context.Canceled from Run", reported, err)
				case strings.Count(err.Error(), "canceled") != 1:
					t.Errorf("Run = %q, want the cancellation once", err)
				}
			})
		})
	}
}

func TestCloseEndsLeaderAndFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newElection(t)
		a, b, c := e.join("a"), e.join("b"), e.join("c")
		for _, m := range []*member{b, a} {
			if err := m.locker.Close(t.Context()); err != nil {
				t.Error(err)
			}
			if err := <-m.result; !errors.Is(err, redlock.ErrClosed) {
				t.Errorf("Run = %v, want ErrClosed", err)
			}
		}
		time.Sleep(time.Second)
		wantLeader(t, "c", c)
	})
}

func TestRunReturnsPermanentErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newElection(t)
		running := e.join("a")
		for _, node := range e.service.Nodes {
			node.Set("redlock:{foreign}", "not a lease", 0)
		}
		for what, c := range map[string]struct {
			candidate *elect.Candidate
			want      error
		}{
			"no name":      {elect.New(e.locker, "", nil), redlock.ErrBadOption},
			"long owner":   {elect.New(e.locker, "y", &elect.Options{Owner: strings.Repeat("o", 129)}), redlock.ErrBadOption},
			"long TTL":     {elect.New(e.locker, "y", &elect.Options{TTL: time.Hour}), redlock.ErrBadOption},
			"second Run":   {running.Candidate, redlock.ErrBadOption},
			"other MaxTTL": {elect.New(e.service.Open(t, &redlock.Options{MaxTTL: time.Minute}), "y", nil), redlock.ErrMismatch},
			"foreign key":  {elect.New(e.locker, "foreign", nil), redlock.ErrForeignKey},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			if err := c.candidate.Run(ctx, e.work); !errors.Is(err, c.want) {
				t.Errorf("%s: Run = %v, want %v", what, err, c.want)
			}
			cancel()
		}
		if err := elect.New(e.locker, "y", nil).Run(t.Context(), nil); !errors.Is(err, redlock.ErrBadOption) {
			t.Errorf("Run with a nil function = %v, want ErrBadOption", err)
		}
		if !running.IsLeader() {
			t.Error("IsLeader = false after a second Run was rejected, want true")
		}
	})
}

func TestAPanicReleasesTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		candidate := elect.New(lk, "x", nil)
		defer func() {
			st, err := lk.Inspect(t.Context(), "x")
			if recovered := recover(); recovered == nil || err != nil || st.Held || candidate.IsLeader() {
				t.Errorf("recovered %v, IsLeader = %v, Inspect = %+v, %v; want a panic, false and a free lock", recovered, candidate.IsLeader(), st, err)
			}
		}()
		_ = candidate.Run(t.Context(), func(context.Context, *redlock.Lease) error { panic("work") })
	})
}
