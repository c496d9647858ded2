package sim

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testutil/soak"
	"example.com/redlock/quorum"
)

// shellSeeds is how many of the fixed seeds also run the whole library.
const shellSeeds = 200

// TestShell lets Lockers work on a few names over nodes in memory while the
// faults of the same scripts strike, and checks the same: intervals, tokens,
// porcupine, progress once all is well; and that nothing stays on any node.
// What goroutines do first, and the library's own dice, differ from run to run.
func TestShell(t *testing.T) {
	runUntilSeen(t, shellSeeds, runShell,
		"granted", "held", "no quorum", "lost", "release failed", "moved", "granted after the heal", "network: lost",
		"network: doubled", "network: overtaken", "answer: enter turn", "answer: enter held", "answer: enter waiting",
		"wake: sent", "wake: arrived", "granted shared", "answer: extend done", "answer: join done", "answer: raise done",
		"quarantined", "quarantine: over, floor by a clock", "quarantine: over, floor by counters",
	)
}

func TestSoakShell(t *testing.T) {
	soak.Only(t)
	runBubbles(t, 1_000_000, 1000, runShell, nil)
}

// shell is one run.
type shell struct {
	t *testing.T
	Config
	script Script
	*wires
	rnd     *rand.Rand // under mu, as are counts and history
	history []*Hold
	lockers []*redlock.Locker
}

func runShell(t *testing.T, seed uint64) *Counts {
	c := GenerateConfig(seed)
	script := GenerateScript(c)
	counts := newCounts()
	s := &shell{t: t, Config: c, script: script, wires: newWires(c, counts), rnd: stream(seed, streamClient)}
	for i := range c.Clients {
		s.lockers = append(s.lockers, s.open(i))
	}
	if _, err := s.lockers[0].Init(t.Context(), nil); err != nil {
		t.Errorf("seed %d failed: declaring the nodes: %v", seed, err)
	}
	turmoil, calm := context.WithTimeout(t.Context(), c.FaultPeriod)
	defer calm()
	clocks, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { s.runClocks(clocks) })
	for i := range c.Clients {
		for range c.Workers {
			wg.Go(func() {
				for turmoil.Err() == nil {
					s.work(turmoil, i)
				}
			})
		}
	}
	for _, f := range script {
		sleepUntil(s.began.Add(f.At))
		s.count("fault: " + string(f.Verb))
		if !s.strike(f) {
			s.operate(&wg, f)
		}
	}
	<-turmoil.Done()
	s.heal()
	s.acquireAll()
	stop()
	wg.Wait()
	s.expectNothingLeft()
	for _, lk := range s.lockers {
		if err := lk.Close(context.Background()); err != nil {
			t.Errorf("seed %d failed: closing: %v", seed, err)
		}
	}
	time.Sleep(2 * maxLag) // a report of credit may be under way when its Locker is closed
	synctest.Wait()
	s.mu.Lock() // what straggled has been counted
	defer s.mu.Unlock()
	for _, f := range s.check() {
		t.Errorf("seed %d failed: %s\n%v\nscript: %v", seed, f, c, script)
	}
	return counts
}

func (s *shell) check() (found []string) {
	j := checkHistory(s.Config, s.script, s.history, false)
	found = j.failures
	if j.expectLinearizable {
		found = append(found, checkLinearizable(s.history)...)
	}
	return found
}

func (s *shell) open(client int) *redlock.Locker {
	var nodes []quorum.Node
	for i, n := range s.nodes {
		nodes = append(nodes, &wire{Client: n.Client(), wires: s.wires, client: client, node: i})
	}
	b, err := quorum.New(nodes, &quorum.Config{
		Cluster: "sim", Quorum: s.Quorum, MaxTTL: s.MaxTTL, NodeTimeout: s.NodeTimeout, ConnectWait: time.Second,
		DriftRate: s.Drift.Rate, DriftFloor: s.Drift.Floor, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		s.t.Fatal(err)
	}
	lk, err := redlock.New(b, &redlock.Options{TTL: s.MaxTTL})
	if err != nil {
		s.t.Fatal(err)
	}
	return lk
}

func (s *shell) roll(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rnd.IntN(n)
}

func (s *shell) count(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts.add(what)
}

// work takes a name, holds it for a while, and gives it back in one of several
// ways.
func (s *shell) work(ctx context.Context, client int) {
	span := int((s.MaxTTL - s.MinTTL).Milliseconds()) + 1
	o := &redlock.AcquireOptions{
		TTL: s.MinTTL + time.Duration(s.roll(span))*time.Millisecond, Wait: s.upTo(2 * s.MaxTTL), NoRenew: s.roll(3) == 0,
	}
	if s.roll(3) == 0 {
		o.Wait = redlock.NoWait
	}
	if s.chance(s.Readers) {
		o.Mode = redlock.Shared
	}
	callCtx, cancel := context.WithTimeout(ctx, s.upTo(2*s.MaxTTL))
	defer cancel()
	name := s.roll(s.Names)
	called := s.now()
	l, err := s.lockers[client].Acquire(callCtx, lockNames[name], o)
	if err != nil {
		s.countError(err)
		time.Sleep(s.upTo(s.MinTTL / 2))
		return
	}
	shared := o.Mode == redlock.Shared
	h := s.enter(&Hold{Name: name, Client: client, Shared: shared, Token: uint64(l.Token()), ByClock: l.TokenByClock(), Called: called})
	s.holdFor(l, s.upTo(s.MaxHold))
	s.leave(h, l)
	if s.roll(4) == 0 {
		s.move(l, h)
		return
	}
	if err := l.Release(ctx); err != nil && !errors.Is(err, redlock.ErrLost) {
		s.count("release failed")
	}
}

func (s *shell) chance(p float64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rnd.Float64() < p
}

func (s *shell) upTo(d time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Duration(s.rnd.Int64N(int64(d))) + 1
}

// holdFor believes to hold until it wants no longer, or the context ends.
func (s *shell) holdFor(l *redlock.Lease, d time.Duration) {
	wanted := time.NewTimer(d)
	defer wanted.Stop()
	select {
	case <-wanted.C:
	case <-l.Context().Done():
		s.count("lost")
	}
}

// move has another Locker continue the lease that was held as h.
func (s *shell) move(l *redlock.Lease, h *Hold) {
	handle, err := l.Handle()
	if err != nil {
		return
	}
	client, called := s.roll(s.Clients), s.now()
	moved, err := s.lockers[client].Resume(context.Background(), handle, nil)
	if err != nil {
		s.countError(err)
		return
	}
	s.count("moved")
	h = s.enter(&Hold{
		Name: h.Name, Client: client, Shared: h.Shared, Token: uint64(moved.Token()), ByClock: moved.TokenByClock(), Called: called,
	})
	s.holdFor(moved, s.upTo(s.MaxHold))
	s.leave(h, moved)
	_ = moved.Release(context.Background())
}

func (s *shell) enter(h *Hold) *Hold {
	s.count("granted")
	if h.Shared {
		s.count("granted shared")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	h.Start = s.now()
	s.history = append(s.history, h)
	return h
}

func (s *shell) leave(h *Hold, l *redlock.Lease) {
	deadline := l.Deadline()
	s.mu.Lock()
	defer s.mu.Unlock()
	h.End, h.Deadline = s.now(), s.instant(deadline)
}

// checkNumbers demands that an error of Acquire or Resume agrees with its votes.
func (s *shell) checkNumbers(err error) {
	e, ok := errors.AsType[*redlock.QuorumError](err)
	if !ok || !errors.Is(err, redlock.ErrNoQuorum) {
		return
	}
	outage := e.Op == "acquire" && !strings.Contains(err.Error(), "in time")
	voters := 0
	for _, v := range e.Votes {
		if v.Outcome == backend.OutcomeGranted || v.Outcome == backend.OutcomeRefused && outage {
			voters++
		}
	}
	if voters >= e.Need {
		s.t.Errorf("seed %d failed: a quorum has voted: %v", s.Seed, err)
	}
}

func (s *shell) countError(err error) {
	s.checkNumbers(err)
	switch {
	case errors.Is(err, redlock.ErrHeld):
		s.count("held")
	case errors.Is(err, redlock.ErrQuarantined):
		s.count("quarantined")
	case errors.Is(err, redlock.ErrNoQuorum):
		s.count("no quorum")
	case errors.Is(err, redlock.ErrLost): // of a handle
		s.count("moved too late")
	case errors.Is(err, context.DeadlineExceeded):
		s.count("context over")
	default:
		s.t.Errorf("seed %d failed: unexpected error: %v", s.Seed, err)
	}
}

// operate does what no wire can.
func (s *shell) operate(wg *sync.WaitGroup, f Fault) {
	if f.Verb != Break && f.Verb != Free {
		return
	}
	lk := s.lockers[s.roll(len(s.lockers))]
	wg.Go(func() {
		_ = lk.Break(context.Background(), lockNames[f.To.Index], &redlock.BreakOptions{Now: f.Verb == Free})
	})
}

// patience is longer than the simulator's: a Locker looks only every ten seconds
// whether nodes that it does not need have forgotten meanwhile.
func (s *shell) patience() time.Duration {
	const look = 10 * time.Second
	return s.ProgressTimeout(s.script) + time.Duration(s.Nodes)*look
}

// insist asks again after an outage: the last faults may outlast ConnectWait, which is short.
func insist(ctx context.Context, lk *redlock.Locker, name int) (*redlock.Lease, error) {
	for {
		l, err := lk.Acquire(ctx, lockNames[name], nil)
		if ctx.Err() != nil || !errors.Is(err, redlock.ErrNoQuorum) && !errors.Is(err, redlock.ErrQuarantined) {
			return l, err
		}
	}
}

// acquireAll demands that, once all is well, every Locker gets every name.
func (s *shell) acquireAll() {
	ctx, cancel := context.WithTimeout(s.t.Context(), s.patience())
	defer cancel()
	var wg sync.WaitGroup
	for i, lk := range s.lockers {
		wg.Go(func() {
			for name := range s.Names {
				called := s.now()
				l, err := insist(ctx, lk, name)
				if err != nil {
					s.t.Errorf("seed %d failed: progress: c%d does not get %s once all is well: %v", s.Seed, i, lockNames[name], err)
					return
				}
				s.count("granted after the heal")
				h := s.enter(&Hold{Name: name, Client: i, Token: uint64(l.Token()), ByClock: l.TokenByClock(), Called: called})
				s.leave(h, l)
				if err := l.Release(ctx); err != nil {
					s.t.Errorf("seed %d failed: progress: c%d cannot release %s: %v", s.Seed, i, lockNames[name], err)
				}
			}
		})
	}
	wg.Wait()
}

// askEverywhere has every node asked for every name: one whose clock went back by
// an hour may have a lease left with as long to go, which the first who meets it
// cuts. A quorum may win before the others are asked, so the lease is renewed, until
// a node whose clock had moved is asked again, after a quarantine.
func (s *shell) askEverywhere() {
	ctx, cancel := context.WithTimeout(s.t.Context(), s.patience())
	defer cancel()
	for name := range s.Names {
		l, err := insist(ctx, s.lockers[0], name)
		if err != nil {
			s.t.Errorf("seed %d failed: progress: c0 does not get %s: %v", s.Seed, lockNames[name], err)
			continue
		}
		time.Sleep(4 * s.MaxTTL)
		_ = l.Release(s.t.Context())
	}
}

// expectNothingLeft demands that no node keeps a lease once a TTL has passed, nor a queue
// once no caller has waited for QueueTTL. What stands beside a lease lasts longer
// where the clock went back, and is good for nothing.
func (s *shell) expectNothingLeft() {
	s.askEverywhere()
	time.Sleep(2*s.MaxTTL + queueTTL + maxLag)
	for i, n := range s.nodes {
		wentBack := s.script.setsClockBack(i)
		for _, key := range n.Keys() {
			if strings.HasPrefix(key, "redlock:{") && (!wentBack || strings.HasSuffix(key, "}")) {
				s.t.Errorf("seed %d failed: n%d keeps %s", s.Seed, i, key)
			}
		}
	}
}

// sleepUntil lets time go by, which in a bubble of testing/synctest takes none.
func sleepUntil(t time.Time) { time.Sleep(time.Until(t)) }
