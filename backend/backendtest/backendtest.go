// Package backendtest is the conformance suite of package backend. It judges every store alike,
// and a redlock.Locker can stand on one that passes.
//
// # Writing a store
//
// A store that is consistent by itself implements driver.Store and driver.Claim. A claim is one
// caller. Its Try takes the name or a place in the queue, Renew prolongs the lease, and Drop removes
// either. Each is a single request, such as this one:
//
//	func (c *claim) Renew(ctx context.Context) (time.Duration, error) {
//		found, err := c.client.Touch(ctx, c.key, c.ttl)
//		if err == nil && !found {
//			err = backend.ErrLost
//		}
//		return c.ttl, err
//	}
//
// driver.New adds waiting, retries, renewal and the undo of what failed. Any other store
// implements backend.Backend itself. Either is tested against real servers:
//
//	func TestConformance(t *testing.T) {
//		servers := start(t)
//		h := backendtest.Harness{
//			Open:    func(t *testing.T) backend.Backend { return driver.New(dial(t, servers), config) },
//			Entries: servers.countKeys,
//		}
//		backendtest.Run(t, h)
//		backendtest.Contend(t, h, func(progress func()) {
//			servers.killLeader()
//			progress()
//		})
//	}
//
// Soak is for the long tests: it has ten thousand leases, and takes minutes.
//
// # What a store may lack
//
// Shared mode, handles and a Break that is not at once may be backend.ErrUnsupported.
// Limits.MaxKeep may be 0, and a Harness needs only Open. The cases that need more are skipped,
// and Run lists what was lacking: see go test -v.
//
// The cases use names that no other run uses. They leave some names kept for ten minutes.
package backendtest

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"example.com/redlock/backend"
)

// Harness gives the suite access to one running service. Its functions are called from several
// goroutines. The names that they get have only letters, digits and a slash.
type Harness struct {
	// Open connects a new client to the service: always the same service,
	// never a client that was returned before. The suite closes it.
	Open func(t *testing.T) backend.Backend
	// Entries counts the leases and the places in the queue that the service has of a name. The queue
	// is judged only with it.
	Entries func(t *testing.T, name string) int
	// EndSessions ends the sessions or entries of a name behind the clients' backs: first those of
	// the waiters, then that of the holder.
	EndSessions func(t *testing.T, name string)
	// Sessions means that holder and waiters then get ErrLost at once. Otherwise the holder gets
	// it with its next extension, and a waiter may go on.
	Sessions bool
	// Plant puts an entry of another program at a free name. remove takes it away, and fails t
	// if it was gone.
	Plant func(t *testing.T, name string) (remove func())
	// Dial is Open for a client with an Observer, which may be nil, and a network of its own. Load,
	// outages and events are judged only with it.
	Dial func(t *testing.T, observer func(backend.Event)) (backend.Backend, Network)
	// DeadWaitersStay means that a waiter which has died keeps its place, and then the name, for its
	// TTL. Otherwise it must be passed over within seconds.
	DeadWaitersStay bool
}

// maxParallelCases is how many cases run at a time. They mostly wait, so the number of cores is no measure.
const maxParallelCases = 8

// loadCases run last and alone. They may take the processor from the short leases of other cases.
var loadCases = []string{"ManyKeptNamesAtOnce", "LongQueue", "CrowdBesideLeases"}

// Run runs every case against the service behind h, and returns when all are done.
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
	// These wait for leases to end or to be renewed, so they begin first, the longest ahead.
	{"RenewsItself", renewsItself},
	{"DeadWaiter", deadWaiter},
	{"OutageWithManyLeases", outageWithManyLeases},
	{"OutlivesItsContext", outlivesItsContext},
	{"Observer", observerPromise},
	{"NoRenewEnds", noRenewEnds},
	{"StopRenewalEnds", stopRenewalEnds},
	{"ExtendProlongs", extendProlongs},
	{"ResumeTooLate", resumeTooLate},
	{"Break", breakRefusesExtension},
	{"KeptAfterLoss", keptAfterLoss},
	{"Close", closeEnds},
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
	{"List", list},
	{"Nodes", nodes},
	{"Doctor", doctor},
	{"CloseWhileWaiting", closeWhileWaiting},
	{"ManyKeptNamesAtOnce", manyKeptNamesAtOnce},
	{"LongQueue", longQueue},
	{"CrowdBesideLeases", crowdBesideLeases},
}
