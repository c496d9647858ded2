package every_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/locktest"
)

func restartEmpty(n locktest.Node) { n.Restart(false) }

// Each start is a new process, as with cron, so only the servers can know what has happened.
func TestAStartFailsOnlyIfItsPeriodMayHaveBeenForgotten(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, losers int
		lose          func(locktest.Node)
		want          result
	}{
		"restart":            {1, 1, restartEmpty, dataLost},
		"restart with data":  {1, 1, func(n locktest.Node) { n.Restart(true) }, skips},
		"flush":              {1, 1, locktest.Node.Wipe, dataLost},
		"all of three nodes": {3, 3, restartEmpty, dataLost},
		"one of three nodes": {3, 1, restartEmpty, skips},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				first, service := locktest.New(t, c.nodes, nil)
				_ = first.Close(t.Context())
				start := func(o *every.Options, want result) {
					t.Helper()
					lk := service.Open(t, nil)
					wantResult(t, lk, hourly, o, want)
					_ = lk.Close(t.Context())
					time.Sleep(5 * time.Minute)
				}
				start(nil, runs)
				for _, node := range service.Nodes[:c.losers] {
					c.lose(node)
				}
				start(nil, c.want)
				start(nil, c.want)
				if c.want == dataLost {
					start(&every.Options{RetryFailed: true}, runs)
				}
				start(nil, skips)
				time.Sleep(time.Until(hourly(time.Now())))
				start(nil, runs)
			})
		})
	}
}

func TestARestartBeforeThePeriodCostsNoRunEvenIfItIsNoticedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		_ = lk.Close(t.Context())
		time.Sleep(58 * time.Minute)
		service.Nodes[0].Restart(false)
		time.Sleep(2 * time.Minute)
		wantResult(t, service.Open(t, nil), hourly, nil, runs)
	})
}

func TestOnlyALogVouchesForTheDataAfterARestart(t *testing.T) {
	for loggedBefore, want := range map[bool]result{true: runs, false: dataLost} {
		synctest.Test(t, func(t *testing.T) {
			lk, service := locktest.New(t, 1, nil)
			service.Nodes[0].Durable(loggedBefore) // the node is not marked as durable
			service.Nodes[0].Restart(true)
			service.Nodes[0].Durable(true)
			wantResult(t, lk, hourly, nil, want)
		})
	}
}

func TestAFlushThatWasNoticedBeforeThePeriodCostsNoRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		time.Sleep(58*time.Minute + 30*time.Second) // the quarantine ends in the next period
		service.Nodes[0].Wipe()
		if _, err := lk.TryAcquire(t.Context(), "other", nil); err != nil {
			t.Fatal(err)
		}
		wantResult(t, lk, hourly, nil, runs)
	})
}

func TestOnlyAForcedInitVouchesForAnEmptyServer(t *testing.T) {
	for force, want := range map[bool]result{true: runs, false: dataLost} {
		synctest.Test(t, func(t *testing.T) {
			lk, service := locktest.New(t, 1, nil)
			service.Nodes[0].Restart(false)
			_ = lk.Ping(t.Context()) // begins the quarantine
			if _, err := service.Open(t, nil).Init(t.Context(), &redlock.InitOptions{Force: force}); err != nil {
				t.Fatal(err)
			}
			wantResult(t, lk, hourly, nil, want)
		})
	}
}

func TestALossThatIsDatedInTheFutureDoesNotStopJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		service.Nodes[0].ShiftClock(20 * time.Hour) // a clock that is days ahead would be refused
		service.Nodes[0].Restart(false)
		wantResult(t, service.Open(t, nil), hourly, nil, dataLost)
		_ = lk.Close(t.Context())
		service.Nodes[0].ShiftClock(-20 * time.Hour)
		time.Sleep(time.Hour)
		wantResult(t, service.Open(t, nil), hourly, nil, runs)
	})
}

func TestALateForcedInitVouchesForANewServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		service.Nodes[0].Restart(false)
		wantResult(t, lk, hourly, nil, dataLost)
		if _, err := service.Open(t, nil).Init(t.Context(), &redlock.InitOptions{Force: true}); err != nil {
			t.Fatal(err)
		}
		wantResult(t, lk, hourly, nil, runs)
	})
}

func TestALossIsRememberedThroughARollingRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		wantResult(t, lk, hourly, nil, runs)
		time.Sleep(time.Minute)
		for _, node := range service.Nodes {
			node.Restart(false)
		}
		for i := range 2 * len(service.Nodes) {
			for range 3 { // only a client that is in use ends a quarantine
				wantResult(t, lk, hourly, nil, dataLost)
				time.Sleep(time.Minute)
			}
			service.Nodes[i%3].Restart(i >= 3)
		}
	})
}

// A start reads the reservation and the mark of a failure one after the other, and a missing mark means success.
func TestAFlushBetweenTwoLooksDoesNotTurnAFailureIntoASkip(t *testing.T) {
	for after := time.Duration(0); after < 200*time.Millisecond; after += 5 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			lk, service := locktest.New(t, 1, nil)
			failure := errors.New("the job has failed")
			_, err := every.DoSchedule(t.Context(), lk, "x", hourly, nil, func(context.Context, *redlock.Lease) error { return failure })
			if !errors.Is(err, failure) {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			node := service.Nodes[0]
			node.Delay(10 * time.Millisecond)
			node.DelayReplies(10 * time.Millisecond)
			flush := time.AfterFunc(after, node.Wipe)
			defer flush.Stop()
			if ran, err := every.DoSchedule(t.Context(), lk, "x", hourly, nil, succeed); err == nil {
				t.Errorf("with a flush after %v, DoSchedule = %v, nil; want an error", after, ran)
			}
		})
	}
}
