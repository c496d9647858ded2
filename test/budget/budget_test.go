//go:build linux

// Package budget counts what one client costs the servers while a fault lasts. A reaction that is right for a few
// seconds, such as a quick redial, must not continue for hours in hundreds of clients.
package budget

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/stage"
)

// budget is what one client may cost each server in a minute, as docs/promises.md states it.
var budget = cost{connections: 100, logins: 30, requests: 600}

// settling is how long a fault lasts before the budget applies.
const settling = 20 * time.Second

// The cost is counted for one of these windows.
const (
	virtualWindow = 2 * time.Minute
	realWindow    = 30 * time.Second
)

// recovery is how soon a client must have a lock again after the fault. It is the longest back-off, and a second for
// a redial or for which best effort lets holders reclaim, with some slack.
const recovery = 4500 * time.Millisecond

// rows are the stores. Only Redis is measured in virtual time, because Open of the other stores accepts no dialer.
var rows = map[string]row{
	"one Redis":   {start: startRedis(1), virtual: true, cheap: true, modes: redisModes},
	"three Redis": {start: startRedis(3), virtual: true, modes: redisModes},
	"Sentinel":    {start: startSentinel, virtual: true, modes: redisModes},
	"Cluster":     {start: startCluster, virtual: true, modes: redisModes},
	"PostgreSQL":  {start: startPostgres, modes: oneMode},
	"etcd":        {start: startEtcd, modes: oneMode},
	"ZooKeeper":   {start: startZooKeeper, modes: oneMode},
}

type row struct {
	start   func(*testing.T) *store
	virtual bool
	// cheap is set for a row that takes only seconds, and so runs before a merge.
	cheap bool
	modes []mode
}

type mode string

const (
	checked    mode = "checked"
	bestEffort mode = "best-effort"
)

var (
	redisModes = []mode{checked, bestEffort}
	oneMode    = []mode{checked}
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	fixture.Main(m, 1)
}

func TestALastingFaultStaysWithinTheBudget(t *testing.T) {
	testaid.Long(t, "waits for faults to last")
	serveNames(t)
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		r := rows[name]
		t.Run(name, func(t *testing.T) {
			if !r.cheap {
				testaid.Nightly(t, "it waits for faults in real time, or has too many clients for the race detector")
			}
			if !r.virtual { // side by side, these rows saturate two slow processors, and holders then lose their leases
				measure(t, r.start(t), r.modes, realWindow)
				return
			}
			s := r.start(t)
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(s.clock.Now()))
				measure(t, s, r.modes, virtualWindow)
			})
		})
	}
}

// measure runs all cells of a row side by side. Each has a Locker and ports of its own.
func measure(t *testing.T, s *store, modes []mode, window time.Duration) {
	var cells []*cell
	for _, m := range modes {
		rival := s.prepare(t, m)
		for _, e := range s.extents {
			for _, f := range append(e.faults(), s.drops...) {
				for _, b := range behaviours {
					c := &cell{t: t, store: s, mode: m, extent: e, fault: f, behaviour: b, rival: rival, lock: fmt.Sprint("lock", len(cells))}
					if c.hurries() && lifetimes[f] == shortLifetime { // there is nothing to check, and it can keep a processor busy
						continue
					}
					c.begin()
					cells = append(cells, c)
				}
			}
		}
	}
	each := func(step func(*cell)) {
		var steps sync.WaitGroup
		for _, c := range cells {
			steps.Go(func() { step(c) })
		}
		steps.Wait()
	}
	each((*cell).injectFault)
	if s.endLogins != nil {
		s.endLogins()
	}
	each((*cell).settle)
	each(func(c *cell) { c.checkCost(window) })
	each((*cell).checkRecovery)
}

// cell is one client under one fault.
type cell struct {
	t         *testing.T
	store     *store
	mode      mode
	extent    extent
	fault     fault
	behaviour behaviour
	// rival suffers no fault.
	rival *redlock.Locker
	lock  string

	network network
	locker  *redlock.Locker
	// jobs are further Lockers on the same network, which have not been used yet.
	jobs []*redlock.Locker
	// check, unless nil, reports whether the client is still doing what its behaviour says.
	check func() error
}

func (c *cell) String() string {
	return fmt.Sprintf("%s, %s %s, %s", c.mode, c.extent.name, c.fault, c.behaviour.name)
}

// note logs only with -v, because hundreds of good results would hide the one that has failed.
func (c *cell) note(format string, args ...any) {
	if flag.Lookup("test.v").Value.String() == "true" { // testing.Verbose is also true with -json
		c.t.Logf("%v: %s", c, fmt.Sprintf(format, args...))
	}
}

// hurries reports whether the budget does not apply, because the client keeps a lease alive over failing connections.
func (c *cell) hurries() bool {
	_, worksBriefly := lifetimes[c.fault]
	return worksBriefly && c.behaviour.holds && c.store.holdersHurry && !c.extent.tolerated
}

func (c *cell) begin() {
	c.network = c.store.newNetwork(c.t)
	c.locker = c.store.open(c.t, c.network, c.mode)
	if c.behaviour.before == nil {
		return
	}
	if err := c.behaviour.before(c); err != nil {
		c.t.Fatalf("%v: before the fault: %v", c, err)
	}
}

func (c *cell) injectFault() {
	for _, p := range c.extent.ports(c.network) {
		p.inject(c.fault)
	}
}

func (c *cell) settle() {
	settled := time.After(settling)
	if c.behaviour.atFault != nil {
		c.behaviour.atFault(c)
	}
	<-settled
}

func (c *cell) checkCost(window time.Duration) {
	for _, p := range c.network {
		p.takeCost()
	}
	var minutes float64
	if c.behaviour.counted != nil {
		minutes = c.behaviour.counted(c)
	} else {
		began := time.Now()
		time.Sleep(window)
		minutes = time.Since(began).Minutes() // a busy machine oversleeps
	}
	counted := false
	for _, p := range c.network {
		perMinute := p.takeCost().per(minutes)
		counted = counted || perMinute != cost{}
		if perMinute.exceeds(budget) && !c.hurries() {
			c.t.Errorf("%v: %s gets %v a minute, want at most %v", c, p.server.name, perMinute, budget)
		} else if perMinute != (cost{}) {
			c.note("%s gets %v a minute", p.server.name, perMinute)
		}
	}
	if !counted && c.behaviour.alwaysCosts {
		c.t.Errorf("%v: the ports have counted nothing", c)
	}
	if c.check != nil {
		if err := c.check(); err != nil {
			c.t.Errorf("%v: the check of the client's behaviour returned %v, want no error", c, err)
		}
	}
}

// checkRecovery ends the fault, and checks that the client's back-off ends too.
func (c *cell) checkRecovery() {
	for _, p := range c.network {
		p.inject(none)
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), fixture.Patience)
	defer cancel()
	var err error
	var client sync.WaitGroup
	client.Go(func() {
		defer cancel()
		for err = lockOnce(ctx, c.locker, c.lock); err != nil && stage.Sleep(ctx, 100*time.Millisecond); {
			err = lockOnce(ctx, c.locker, c.lock)
		}
	})
	took := c.countServedTime(ctx)
	client.Wait()
	switch limit := recovery + c.store.extraRecovery; {
	case err != nil:
		c.t.Errorf("%v: after the fault: %v", c, err)
	case took >= limit:
		c.t.Errorf("%v: has a lock %v after the fault, want less than %v", c, took, limit)
	default:
		c.note("has a lock %v after the fault", took)
	}
}

// countServedTime returns how long ctx lasts, rounded down. It counts only the sleeps between the rival's locks, so a
// stall of this process or of the servers adds at most one of them.
func (c *cell) countServedTime(ctx context.Context) (served time.Duration) {
	const step = 250 * time.Millisecond
	for stage.Sleep(ctx, step) {
		if lockOnce(ctx, c.rival, c.lock+"/rival") == nil {
			served += step
		}
	}
	return served
}
