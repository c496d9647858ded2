// Package backendtest is the conformance suite for stores. It runs the
// same tests on every store, and a store that passes them can be used with a redlock.Locker.
//
// A store's own tests pass a [Harness] for real servers to [Run] and [Contend]. Package driver explains how to write
// the store.
//
// Call [Soak] only from a long test, because it holds ten thousand leases and takes minutes.
//
// # Optional features
//
// A store may return lockerr.ErrUnsupported for shared leases, for handles, and for a Break with now
// set to false. Limits.MaxKeep may be 0, and Open is the only required field of a [Harness]. [Run] skips
// the cases that need a missing feature, and lists those features in the output of go test -v.
//
// Each run uses unique lock names, and leaves some locks under a minimum hold of ten minutes.
package backendtest

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/engine"
)

// Backend is a client of a store, as driver.New returns it.
type Backend = engine.Backend

// Harness gives the suite access to one running store. Its functions must be safe for concurrent use.
// The lock names that they receive contain only letters, digits and a slash.
type Harness struct {
	// Open connects to the store. Every call must return a new client of the same store. The suite
	// closes the client.
	Open func(t *testing.T) Backend
	// Entries returns how many leases and waiters the store has recorded for a lock. If Entries is nil,
	// the queue is not tested.
	Entries func(t *testing.T, name string) int
	// EndSessions ends a lock's sessions or deletes its entries directly on the server, first for the
	// waiters and then for the holder.
	EndSessions func(t *testing.T, name string)
	// Sessions declares that the holder and the waiters get ErrLost immediately after EndSessions.
	// Otherwise the holder gets ErrLost at its next extension, and waiters may continue to wait.
	Sessions bool
	// Plant stores an entry under the name of a free lock, as another program would. The returned
	// function removes the entry, and fails t if it no longer exists.
	Plant func(t *testing.T, name string) (remove func())
	// Connect is like Open, but gives the client its own Network, and the Logger, Observer and FailFast
	// of o. If Connect is nil, the suite does not test how a Locker serves request handlers.
	Connect func(t *testing.T, o redlock.Options) (Backend, Network)
	// Dial is like Connect with only an observer, which may be nil. It is used only if Connect is nil.
	// Without either, load, outages and events are not tested.
	Dial func(t *testing.T, observer func(backend.Event)) (Backend, Network)
	// DeadWaitersStay declares that a dead waiter keeps its place in the queue, and then the lock, until
	// its TTL expires. Otherwise the store must skip a dead waiter within seconds.
	DeadWaitersStay bool
	// Refusals has a function for each reason why the store may grant a client no locks, such as "wrong
	// password". It returns such a client, and the error that Ping and Acquire must return for it. It must
	// not disturb the clients of Open.
	Refusals map[string]func(t *testing.T) (b Backend, want error)
}

// maxParallelCases is how many cases run at a time. They mostly wait, so the number of cores does not matter.
const maxParallelCases = 8

// loadCases run last and alone. They could use so much CPU that the short leases of other cases expire.
var loadCases = []string{"PingRefused", "ManyKeptNamesAtOnce", "LongQueue", "CrowdBesideLeases"}

// Run runs every test case against the store that h provides, and waits for all of them to finish.
// It checks outcomes and their order. Only the nightly run also checks how soon they come, because a
// busy machine would break those bounds.
func Run(t *testing.T, h Harness) {
	t.Helper()
	var (
		wg      sync.WaitGroup
		running = make(chan struct{}, maxParallelCases)
		mu      sync.Mutex // guards skipped
		skipped = make(map[string][]string)
	)
	for _, c := range cases {
		if slices.Contains(loadCases, c.name) {
			wg.Wait()
		}
		running <- struct{}{}
		wg.Go(func() {
			defer func() { <-running }()
			t.Run(c.name, func(t *testing.T) {
				f := newFixture(t, h)
				f.lacks = func(what string) {
					mu.Lock()
					defer mu.Unlock()
					skipped[what] = append(skipped[what], c.name)
				}
				c.run(f)
			})
		})
	}
	wg.Wait()
	for _, what := range slices.Sorted(maps.Keys(skipped)) {
		slices.Sort(skipped[what])
		t.Logf("the store lacks %s: skipped %s", what, strings.Join(skipped[what], ", "))
	}
}

// cases are named after what a backend promises.
var cases = []struct {
	name string
	run  func(*fixture)
}{
	// These wait for leases to end or to be renewed, so they start first, beginning with the slowest.
	{"RenewsItself", renewsItself},
	{"PingSilent", pingSilent},
	{"DeadWaiter", deadWaiter},
	{"WaiterOutlivesItsPlace", waiterOutlivesItsPlace},
	{"OutageWithManyLeases", outageWithManyLeases},
	{"OutlivesItsContext", outlivesItsContext},
	{"Observer", observerPromise},
	{"SlowRelease", slowRelease},
	{"DeadlineOnSilentStore", deadlineOnSilentStore},
	{"DeadlineLeavesNothing", deadlineLeavesNothing},
	{"DeadlineInOutage", deadlineInOutage},
	{"OverloadedLock", overloadedLock},
	{"OneOutageIsLoggedOnce", oneOutageIsLoggedOnce},
	{"FailFastAfterReset", failFastAfterReset},
	{"PingDown", pingDown},
	{"NoRenewEnds", noRenewEnds},
	{"StopRenewalEnds", stopRenewalEnds},
	{"ExtendProlongs", extendProlongs},
	{"ResumeTooLate", resumeTooLate},
	{"Break", breakRefusesExtension},
	{"KeptAfterLoss", keptAfterLoss},
	{"Close", closeEnds},
	{"EndWaits", endWaits},
	{"KeptEnds", keptEnds},

	{"Exclusion", exclusion},
	{"TokensGrow", tokensGrow},
	{"NoWait", noWait},
	{"WaitsForRelease", waitsForRelease},
	{"WaitBound", waitBound},
	{"CancelWhileWaiting", cancelWhileWaiting},
	{"DeadlineWhileWaiting", deadlineWhileWaiting},
	{"DeadContext", deadContext},
	{"CancelAtAnyInstant", cancelAtAnyInstant},
	// These names say "line" for the queue, because users' -run and -skip patterns depend on them.
	{"LineOrder", queueOrder},
	{"LineClosesUp", queueClosesUp},
	{"ReadersAndWritersInLine", readersAndWritersInQueue},
	{"ResumeBeforeALine", resumeBeforeAQueue},
	{"HolderLosesSession", holderLosesSession},
	{"WaiterLosesSession", waiterLosesSession},
	{"ForeignEntry", foreignEntry},
	{"ExtendNeverRevives", extendNeverRevives},
	{"ReleaseTwice", releaseTwice},
	{"ReleaseOnDeadContext", releaseOnDeadContext},
	{"ReleaseOfLost", releaseOfLost},
	{"ResumeOnce", resumeOnce},
	{"ReleaseHandle", releaseHandle},
	{"BadHandle", badHandle},
	{"AnyBytesInNames", anyBytesInNames},
	{"BadArguments", badArguments},
	{"SharedOrUnsupported", sharedOrUnsupported},
	{"BreakNow", breakNowFrees},
	{"KeptAfterRelease", keptAfterRelease},
	{"KeptUntilADate", keptUntilADate},
	{"KeptIsSeen", keptIsSeen},
	{"BreakFreesKept", breakFreesKept},
	{"UnkeepFrees", unkeepFrees},
	{"UnkeepSparesSuccessor", unkeepSparesSuccessor},
	{"KeepTooLate", keepTooLate},
	{"Inspect", inspect},
	{"Peek", peekAtSemaphore},
	{"List", list},
	{"Nodes", nodes},
	{"Doctor", doctor},
	{"PingHealthy", pingHealthy},
	{"PingRefused", pingRefused},
	{"CloseWhileWaiting", closeWhileWaiting},
	{"CloseAfterSignal", closeAfterSignal},
	{"ComputedTTL", computedTTL},
	{"ManyKeptNamesAtOnce", manyKeptNamesAtOnce},
	{"LongQueue", longQueue},
	{"CrowdBesideLeases", crowdBesideLeases},
}
