package driver_test

import (
	"cmp"
	"log/slog"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/testaid"
)

// useOptions replaces the backend, which has not been used yet.
func (f *fixture) useOptions(o redlock.Options) {
	o.Logger = cmp.Or(o.Logger, f.config.Logger)
	config, err := driver.Configure(&o)
	f.is(err, nil)
	f.is(f.b.Close(f.Context()), nil)
	f.b = driver.New(f.store, config)
}

func (f *fixture) everyRequest(failure fault) {
	for _, request := range []string{"Try", "Drop", "Inspect"} {
		f.next(always, request, failure)
	}
}

func TestFailFastThroughAnOutage(t *testing.T) {
	const quarter = 250 * time.Millisecond
	for kind, c := range map[string]struct {
		fault        fault
		first, later time.Duration
	}{
		"refused": {fails(errDown), quarter, 0},
		"silent":  {hangs, ttl/2 + quarter, quarter},
	} {
		t.Run(kind, func(t *testing.T) {
			run(t, func(f *fixture) {
				f.useOptions(redlock.Options{FailFast: true})
				f.everyRequest(c.fault)
				_ = f.refused(f.Context(), lockerr.ErrNoQuorum)
				f.took(0, c.first)
				for range 20 {
					time.Sleep(time.Second)
					f.begun = time.Now()
					f.equal("may be held", contract.MayBeHeld(f.refused(f.Context(), lockerr.ErrNoQuorum)), false)
					f.took(0, c.later)
				}

				// The store returns, but answers later than a call waits for the check.
				f.everyRequest(answersAfter(2 * quarter))
				for range 5 {
					_, _ = f.b.Inspect(f.Context(), name)
					time.Sleep(time.Second)
				}
				f.is(f.acquire().Release(f.Context()), nil)
			})
		})
	}
}

func TestFailFastRemembersAnOutageDespiteAShortConnectWait(t *testing.T) {
	run(t, func(f *fixture) {
		f.useOptions(redlock.Options{FailFast: true, ConnectWait: 200 * time.Millisecond})
		f.everyRequest(fails(errDown))
		for range 30 { // with an unlucky back-off, a call gives up before it has confirmed the outage
			f.begun = time.Now()
			_ = f.refused(f.Context(), lockerr.ErrNoQuorum)
		}
		f.took(0, 0)
	})
}

func TestFailFastSurvivesOneFailedRequest(t *testing.T) {
	run(t, func(f *fixture) {
		f.useOptions(redlock.Options{FailFast: true})
		for _, failure := range []fault{fails(errDown), losesReply, hangs} {
			f.next(1, "Try", failure)
			f.is(f.acquire().Release(f.Context()), nil)
		}
	})
}

func TestFailFastForgetsAnOutageOnceTheStoreServes(t *testing.T) {
	run(t, func(f *fixture) {
		f.useOptions(redlock.Options{FailFast: true})
		f.next(always, "Inspect", answersAfter(time.Second)) // as under load
		f.next(2, "Try", hangs)
		go func() { _ = f.refused(f.Context(), lockerr.ErrNoQuorum) }()

		// This try is answered just after the other call has failed.
		time.Sleep(ttl/2 - time.Millisecond)
		f.next(1, "Try", answersAfter(500*time.Millisecond))
		f.is(f.acquire().Release(f.Context()), nil)

		f.is(f.acquire().Release(f.Context()), nil)
	})
}

func TestFailFastRetriesWhileTheStoreAnswersOthers(t *testing.T) {
	run(t, func(f *fixture) {
		f.useOptions(redlock.Options{FailFast: true})
		f.next(2, "Try", hangs)
		time.AfterFunc(ttl*3/8, func() { f.is(f.acquire().Release(f.Context()), nil) })
		f.is(f.acquire().Release(f.Context()), nil)
	})
}

func TestFailFastUndoesItsTryInTheBackground(t *testing.T) {
	run(t, func(f *fixture) {
		f.useOptions(redlock.Options{FailFast: true})
		f.next(always, "Try", losesReply)
		f.equal("may be held", contract.MayBeHeld(f.refused(f.Context(), lockerr.ErrNoQuorum)), true)
		time.Sleep(time.Second)
		synctest.Wait()
		f.entries(0)
	})
}

func TestFailFastEndsInspect(t *testing.T) {
	run(t, func(f *fixture) {
		f.useOptions(redlock.Options{FailFast: true})
		f.everyRequest(fails(errDown))
		_, err := f.b.Inspect(f.Context(), name)
		f.is(err, lockerr.ErrNoQuorum)
		f.took(0, time.Second)
	})
}

var tryWaits = regexp.MustCompile("waiting until locks are available.*" + errDown.Error())

func TestATryLogsAtOnceWhyItWaits(t *testing.T) {
	run(t, func(f *fixture) {
		log := &testaid.Buffer{}
		f.useOptions(redlock.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
		f.request.NoWait = true
		f.everyRequest(fails(errDown))
		wantOneLine := func() { f.equal("lines", len(tryWaits.FindAllString(log.String(), -1)), 1) }
		time.AfterFunc(time.Millisecond, wantOneLine)
		_ = f.refused(f.Context(), lockerr.ErrNoQuorum)
		wantOneLine()
	})
}
