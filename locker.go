package redlock

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/shared/overload"
	"example.com/redlock/internal/shared/report"
)

// Locker acquires locks in one store and renews their leases. It is safe for concurrent use, so a
// process needs only one Locker for each store. Call [Locker.Close] when you no longer need it.
type Locker struct {
	backend  engine.Backend
	clock    report.Clock
	ttl      time.Duration
	owner    string
	logger   *slog.Logger
	overload *overload.Rule
	// contendedAt is when a call of AcquireAll last ran into a busy lock or an outage, or nil.
	contendedAt atomic.Pointer[time.Time]
	// composedCalls counts the calls of compose, which gives each its contract.CallID.
	composedCalls atomic.Uint64

	// running counts the functions passed to Do (bodies) that have not returned.
	running atomic.Int64

	mu      sync.Mutex                                  // guards ping, the maps and drained
	ping    *pingCheck                                  // nil unless one is running
	leases  map[*Lease]bool                             // the leases that Close has to end and wait for
	waits   map[context.Context]context.CancelCauseFunc // the waits inside the process: see untilClose
	drained chan struct{}                               // nil until Close begins, and closed once leases is empty
	bodies  sync.WaitGroup                              // counts the bodies, including their releases
	calls   sync.WaitGroup                              // counts the calls that still need the connections: see trackCall
}

// newLocker returns a Locker that uses b, and takes ownership of it unless it fails. It reads only TTL and Owner from o, which may be
// nil, because the other options belong to the backend.
func newLocker(b engine.Backend, o *Options) (*Locker, error) {
	o = cmp.Or(o, &Options{})
	ttl := option.RoundTTL(cmp.Or(o.TTL, option.DefaultTTL(b.Limits())))
	if err := option.CheckTTL(ttl, b.Limits()); err != nil {
		return nil, err
	}
	if err := checkOwner(o.Owner); err != nil {
		return nil, err
	}
	reporter, clock := b.Reporter()
	lk := &Locker{
		backend: b, clock: clock, ttl: ttl, owner: o.Owner, logger: reporter.Logger, overload: overload.New(reporter, b.InOutage),
		leases: make(map[*Lease]bool), waits: make(map[context.Context]context.CancelCauseFunc),
	}
	if lk.owner == "" { // not cmp.Or, because looking up the user name may contact a server
		lk.owner = defaultOwner()
	}
	return lk, nil
}

// TTL returns the default TTL, which applies when [AcquireOptions.TTL] is not set.
func (lk *Locker) TTL() time.Duration { return lk.ttl }
