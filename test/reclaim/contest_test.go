//go:build unix

package reclaim

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

// The names of a contest.
const (
	job     = "job"     // has one holder
	reused  = "reused"  // has one holder, but an earlier one in a snapshot or on a lagging replica
	revised = "revised" // the same, but the earlier one was a reader
	catalog = "catalog" // has two readers
	nightly = "nightly" // has one holder, with a minimum hold
	office  = "office"  // is held by redlock lead
)

const (
	pollEvery = 20 * time.Millisecond
	// contestLimit bounds a whole contest. Only a failing one uses it up.
	contestLimit = 3 * patience
)

// contest has holders of each kind, waiters and a rival that polls, as separate processes that suffer
// one fault together. Its methods end the test if they fail.
type contest struct {
	*stage.Stage
	t *testing.T
	// ctx ends early if the poller wins a name.
	ctx  context.Context
	fail context.CancelCauseFunc

	observer        *redlock.Locker
	leader, standby *cliproc.Process
	leases          []*stage.Lease
	// want is what the servers must show of each name, before and after the fault.
	want map[string]state
}

// state is the part of a redlock.Status that a fault must not change.
type state struct {
	token            fence.Token
	readers, waiting int
}

func newContest(t *testing.T, start func(context.Context) (*setup.Setup, error)) *contest {
	t.Helper()
	need.Installed(t, need.Redis)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), contestLimit)
	t.Cleanup(cancel)
	servers, err := start(ctx)
	fixture.Must(t, err)
	st, err := stage.New(servers)
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, st.Close()) })
	c := &contest{Stage: st, t: t}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	t.Cleanup(c.checkHistory)
	return c
}

// play calls fallBehind, unless that is nil, before the holders have their locks. It calls loseData
// when all clients are in their places. No lock may change hands until its holder releases it.
func (c *contest) play(fallBehind, loseData func()) {
	c.observer = open(c.t, c.URLs, redlock.Options{})
	holder, reader, waiter, poller := c.client("holder"), c.client("reader"), c.client("waiter"), c.client("poller")
	earlier := c.acquire(poller, client.Request{Name: reused})
	earlierReader := c.acquire(poller, client.Request{Name: revised, Shared: true})
	if fallBehind != nil {
		fallBehind()
	}
	c.must(errors.Join(earlier.Release(), earlierReader.Release()))
	c.takeLocks(holder, reader)
	c.standby = c.lead()
	served := c.enqueue(waiter, job, reused, catalog)
	stopPolling := c.poll(poller)
	defer stopPolling()
	c.awaitWantedStates()

	c.Begin(history.Fault, "", "the data is lost")
	loseData()

	// Once their pauses are over, only the restored leases keep the rivals out.
	c.must(c.acquire(poller, client.Request{Name: "free"}).Release())
	c.awaitWantedStates()
	stopPolling()
	c.must(c.ctx.Err())

	for _, lease := range c.leases {
		c.must(lease.Release())
	}
	c.must(served())
	c.wantOrderlySuccession()
	if _, err := c.observer.TryAcquire(c.ctx, nightly, nil); !errors.As(err, new(*redlock.KeptError)) {
		c.t.Errorf("the minimum hold was not restored: TryAcquire returned %v", err)
	}
}

func (c *contest) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(errors.Join(context.Cause(c.ctx), err))
	}
}

// client starts a process without proxies, so that a dead server refuses its dials.
func (c *contest) client(name string) *stage.Client {
	c.t.Helper()
	started, err := c.StartClientOn(nil, name, c.URLs, client.Config{Kind: client.BestEffort, TTL: longTTL})
	c.must(err)
	return started
}

// lead starts a candidate that prints its token whenever it begins to lead.
func (c *contest) lead() *cliproc.Process {
	return command.Start(c.t, "lead", "--json", "--best-effort", "--nodes", strings.Join(c.URLs, ","), "--ttl", longTTL.String(),
		office, "--", "sh", "-c", "echo $REDLOCK_FENCE; exec sleep 1000")
}

func (c *contest) acquire(by *stage.Client, r client.Request) *stage.Lease {
	c.t.Helper()
	lease, err := by.AcquireWithRetries(c.ctx, r)
	c.must(err)
	return lease
}

func (c *contest) takeLocks(holder, reader *stage.Client) {
	hold := func(by *stage.Client, r client.Request) fence.Token {
		lease := c.acquire(by, r)
		c.leases = append(c.leases, lease)
		return lease.Token
	}
	hold(holder, client.Request{Name: catalog, Shared: true})
	hold(reader, client.Request{Name: catalog, Shared: true})
	c.leader = c.lead()
	c.want = map[string]state{
		job:     {token: hold(holder, client.Request{Name: job}), waiting: 1},
		reused:  {token: hold(holder, client.Request{Name: reused}), waiting: 1},
		revised: {token: hold(holder, client.Request{Name: revised})},
		catalog: {readers: 2, waiting: 1},
		nightly: {token: hold(holder, client.Request{Name: nightly, MinHold: time.Hour})},
		office:  {token: fence.Token(cliproc.Token(c.t, c.leader.Line())), waiting: 1},
	}
}

// enqueue has a client wait for names. served returns when it holds all of them.
func (c *contest) enqueue(waiter *stage.Client, names ...string) (served func() error) {
	var waits errgroup.Group
	for _, name := range names {
		waits.Go(func() error {
			_, err := waiter.AcquireWithRetries(c.ctx, client.Request{Name: name})
			return err
		})
	}
	return waits.Wait
}

// poll has a client try the names in turn, until stop is called.
func (c *contest) poll(poller *stage.Client) (stop func()) {
	ctx, cancel := context.WithCancel(c.ctx)
	var polling sync.WaitGroup
	polling.Go(func() {
		for ctx.Err() == nil {
			for name := range c.want {
				if _, err := poller.Acquire(ctx, client.Request{Name: name, NoWait: true}); err == nil {
					c.fail(fmt.Errorf("the poller got %q beside its holder", name))
				}
				stage.Sleep(ctx, pollEvery)
			}
		}
	})
	return func() {
		cancel()
		polling.Wait()
	}
}

// awaitWantedStates returns when each name has its holders, and its waiter is in the queue.
func (c *contest) awaitWantedStates() {
	c.t.Helper()
	for name, want := range c.want {
		for {
			s, err := c.observer.Inspect(c.t.Context(), name)
			got := state{s.Token, s.Readers, s.Waiting}
			if s.Token == 0 {
				got.token = want.token // several nodes do not always show it
			}
			if err == nil && s.Held && !s.Kept && got == want {
				break
			}
			if !stage.Sleep(c.ctx, stage.RetryBackoff) {
				c.must(errors.Join(fmt.Errorf("%q is %+v, held: %t, want %+v", name, got, s.Held, want), err))
			}
		}
	}
}

// wantLagging verifies that a failover to the replica will lose a lease, and bring back an earlier one.
func (c *contest) wantLagging(replica *setup.Node) {
	c.t.Helper()
	reply, err := replica.Redis.Do(c.ctx, "KEYS", "*")
	c.must(err)
	if keys := fmt.Sprint(reply); strings.Contains(keys, job) || !strings.Contains(keys, reused) {
		c.t.Fatalf("the replica does not lag as planned: it has %s", keys)
	}
}

// wantOrderlySuccession checks that the first leader is still the only one, and that the standby follows it.
func (c *contest) wantOrderlySuccession() {
	c.t.Helper()
	_, stopped := c.leader.Event("stopping")
	_, started := c.standby.Event("started")
	if stopped || started {
		c.t.Fatalf("the leader was stopped: %t; the standby has started: %t", stopped, started)
	}
	c.leader.Signal(syscall.SIGTERM)
	c.standby.AwaitEvent("started")
	cliproc.WantGrowth(c.t, uint64(c.want[office].token), cliproc.Token(c.t, c.standby.Line()))
}

// checkHistory looks for holders that overlap, tokens out of order and lost leases.
func (c *contest) checkHistory() {
	h, err := c.History()
	fixture.Must(c.t, err)
	for _, v := range history.Check(h, contestLimit).Violations {
		c.t.Errorf("violation of %v", v)
	}
	for _, call := range h.Calls() {
		if call.Outcome == history.Lost {
			c.t.Errorf("%v was lost: %s", call, call.Err)
		}
	}
	if c.t.Failed() {
		c.t.Logf("stalls of the machine: %v", h.Stalls())
	}
}
