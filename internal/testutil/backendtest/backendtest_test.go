package backendtest

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/testutil/memstore"
)

// mistakeEnv names the mistake that TestReference makes in a process of its
// own, where its failure is what is wanted.
const mistakeEnv = "BACKENDTEST_MISTAKE"

func TestReference(t *testing.T) {
	if lacks := runInBubbles(t, func() Harness { return reference(memstore.Mistake(os.Getenv(mistakeEnv))) }); len(lacks) > 0 {
		t.Errorf("the reference lacks %q", lacks)
	}
}

// runInBubbles is Run and Contend on the clock of testing/synctest, which no load disturbs. It
// returns what the store lacks.
func runInBubbles(t *testing.T, start func() Harness) (lacks []string) {
	bubble := func(name string, run func(*fixture)) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { <-time.After(time.Second) }) // a renewal may be on its way
				f := newFixture(t, start())
				f.timed = true
				f.lacks = func(what string) { lacks = append(lacks, what) }
				run(f)
			})
		})
	}
	for _, c := range cases {
		bubble(c.name, c.run)
	}
	bubble("Contend", func(f *fixture) { Contend(f.T, f.harness, func(progress func()) { progress() }) })
	slices.Sort(lacks)
	return slices.Compact(lacks)
}

func TestAStoreSaysWhatItLacks(t *testing.T) {
	lacks := runInBubbles(t, func() Harness { return reference(plain) })
	if want := []string{"handles", "kept names", "shared mode"}; !slices.Equal(lacks, want) {
		t.Errorf("the store lacks %q, want %q", lacks, want)
	}
}

func TestAHarnessWithOnlyOpenNeedsNoFairQueue(t *testing.T) {
	runInBubbles(t, func() Harness { return Harness{Open: reference(memstore.LastFirst).Open} })
}

func TestRunListsWhatIsLacking(t *testing.T) {
	if os.Getenv(mistakeEnv) != "" {
		Run(t, reference(plain))
		return
	}
	out, err := runWithMistake(t, plain, t.Name()+"/^Kept(Ends|IsSeen)$")
	if err != nil || !strings.Contains(out, "the store lacks kept names: skipped KeptEnds, KeptIsSeen") {
		t.Errorf("the suite ended with %v, want it to pass and list KeptEnds and KeptIsSeen as skipped:\n%s", err, out)
	}
}

// TestMistakesAreCaught runs the suite on backends that are wrong, each in the
// case that is there for it.
func TestMistakesAreCaught(t *testing.T) {
	for _, c := range []struct {
		mistake memstore.Mistake
		caught  string // the case
		says    string // part of what the case says
	}{
		{memstore.HeldIgnored, "Exclusion", "two holders at once"},
		{memstore.DropUnchecked, "NoWait", "held name: got error <nil>, want held by another client"},
		{releaseUnchecked, "ReleaseOfLost", "held name: got error <nil>, want held by another client"},
		{memstore.TokenReused, "TokensGrow", "token 1 came after 1"},
		{lossUnreported, "ExtendNeverRevives", "Lost is called"},
		{lossReportedLate, "NoRenewEnds", "had been called 0 times"},
		{extendRevives, "ExtendNeverRevives", "Extend of a lost lease: got error <nil>"},
		{memstore.HandleTwice, "ResumeOnce", "the second Resume: got error <nil>"},
		{waitDeaf, "CancelWhileWaiting", "did not return"},
		{ctxOwnsLease, "OutlivesItsContext", "renewed after the context"},
		{nilNil, "NoWait", "neither a lease nor an error"},
		{namesFolded, "AnyBytesInNames", "is held by"},
		{memstore.QueueHidden, "Inspect", "Inspect tells of who waits"},
		{memstore.BreakIgnored, "Break", "Extend of a broken lease returned nil"},
		{memstore.PatternIgnored, "List", "names, want 0"},
		{memstore.FalseAlarm, "Doctor", "of a service that is well"},
		{stopForbids, "StopRenewalEnds", "Extend of a lease whose renewal was stopped"},
		{memstore.KeptIgnored, "KeptAfterRelease", "kept name: got error <nil>"},
		{memstore.KeptIgnored, "KeptEnds", "a waiter got in after"},
		{memstore.KeptForTheTTL, "KeptAfterLoss", "kept name: got error <nil>"},
		{memstore.KeptForTheTTL, "KeptEnds", "deadline exceeded"},
		{memstore.KeptUnlisted, "KeptIsSeen", "List has the kept name"},
		{memstore.KeptUnbreakable, "BreakFreesKept", "kept until"},
		{keepUnchecked, "KeepTooLate", "returned nil"},
		{memstore.UnkeepUnchecked, "UnkeepSparesSuccessor", "kept name: got error <nil>"},
		{memstore.UnkeepNeedsLease, "UnkeepFrees", "kept until"},
		{memstore.LastFirst, "LineOrder", "did not return"},
		{memstore.ReadersPass, "ReadersAndWritersInLine", "before its turn"},
		{memstore.TokenOnArrival, "ResumeBeforeALine", "came after"},
		{memstore.PlaceStays, "LineClosesUp", "did not return"},
		{memstore.PlaceStays, "CloseWhileWaiting", "held by another client"},
		{lateWinKept, "CancelAtAnyInstant", "nothing is left"},
		{memstore.EndUnheard, "HolderLosesSession", "Lost is called"},
		{memstore.EndUnheard, "WaiterLosesSession", "did not return"},
		{memstore.PlaceRevived, "WaiterLosesSession", "got error <nil>"},
		{memstore.ForeignRemoved, "ForeignEntry", "the foreign entry is gone"},
		{memstore.CloseFrees, "Close", "before the deadline"},
		{renewalsQueue, "CrowdBesideLeases", "leases were lost"},
		{lossHeldUp, "OutageWithManyLeases", "after the deadline"},
		{renewalsSpin, "OutageWithManyLeases", "renewals in the outage"},
		{deadWaiterStays, "DeadWaiter", "did not return"},
		{eventsApart, "Observer", "the goroutine of the calls"},
		{memstore.HeldIgnored, "Contend", "two holders at once"},
		{memstore.TokenReused, "Contend", "token 1 came after 1"},
	} {
		t.Run(string(c.mistake), func(t *testing.T) {
			t.Parallel()
			out, err := runWithMistake(t, c.mistake, "^TestReference$/^"+c.caught+"$")
			var exit *exec.ExitError
			if !errors.As(err, &exit) {
				t.Fatalf("case %s passed on a backend where %s (%v):\n%s", c.caught, c.mistake, err, out)
			}
			if !strings.Contains(out, "--- FAIL: TestReference/"+c.caught+" ") || !strings.Contains(out, c.says) {
				t.Errorf("case %s did not say %q:\n%s", c.caught, c.says, out)
			}
		})
	}
}

// TestAnExtensionMayBeTriedAgain runs the suite on a backend whose nodes are late once.
func TestAnExtensionMayBeTriedAgain(t *testing.T) {
	runInBubbles(t, func() Harness { return reference(hesitant) })
}

func runWithMistake(t *testing.T, m memstore.Mistake, tests string) (string, error) {
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, exe, "-test.v", "-test.run="+tests)
	cmd.Env = append(os.Environ(), mistakeEnv+"="+string(m))
	out, err := cmd.CombinedOutput()
	return string(out), err
}
