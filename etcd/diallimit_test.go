package etcd

import (
	"testing"
	"time"

	"google.golang.org/grpc/connectivity"

	"example.com/redlock/internal/testkit/faultproxy"
)

// dialFor dials as often as l allows, and returns the number of dials and the time after them.
func dialFor(l *dialLimit, now time.Time, d time.Duration) (dials int, _ time.Time) {
	for end := now.Add(d); ; dials++ {
		if now = now.Add(max(l.delay(now), 0)); !now.Before(end) {
			return dials, now
		}
		l.record(now)
	}
}

// docs/promises.md states the budget.
func TestDialsStayWithinTheBudget(t *testing.T) {
	l := newDialLimit()
	early, now := dialFor(l, time.Now(), 20*time.Second)
	lasting, now := dialFor(l, now, time.Minute)
	if early > 100 || lasting != 80 {
		t.Errorf("got %d dials in the first 20 s and %d in the next minute, want at most 100 and 80", early, lasting)
	}

	const shortRest = monitorInterval + connectTimeout // as when only a slow probe dials the member
	burst, now := dialFor(l, now.Add(shortRest), time.Millisecond)
	if burst != 1+dialBurst {
		t.Errorf("after a short rest got %d dials at once, want %d", burst, 1+dialBurst)
	}
	rested, now := dialFor(l, now.Add(shortRest), 30*time.Second)
	if rested != lasting/2+dialBurst {
		t.Errorf("after a short rest got %d dials in 30 s, want %d", rested, lasting/2+dialBurst)
	}

	now = now.Add(time.Minute)
	if again, _ := dialFor(l, now, 20*time.Second); again != early {
		t.Errorf("after a long rest got %d dials in 20 s, want %d as at first", again, early)
	}
}

func TestTheDialLimitAddsNothingToTheBackoffOfGRPC(t *testing.T) {
	l, now := newDialLimit(), time.Now()
	backoff := baseBackoff
	for i := range 200 {
		if delay := l.delay(now); delay > 0 {
			t.Fatalf("dial %d is delayed by %v", i, delay)
		}
		l.record(now)
		now = now.Add(time.Duration(float64(backoff) * (1 - backoffJitter)))
		backoff = min(time.Duration(float64(backoff)*(1+backoffGrowth)), maxBackoff)
	}
}

func TestALiftedLimitReturnsWithoutADebt(t *testing.T) {
	l := newDialLimit()
	_, now := dialFor(l, time.Now(), time.Minute)
	l.lift(now)
	for end := now.Add(redialMemory); now.Before(end); now = now.Add(10 * time.Millisecond) {
		if delay := l.delay(now); delay > 0 {
			t.Fatalf("a dial is delayed by %v while the limit is lifted", delay)
		}
		l.record(now)
	}
	if delay := l.delay(now); delay <= 0 || delay > maxBackoff {
		t.Errorf("afterwards a dial is delayed by %v, want a delay of at most %v", delay, maxBackoff)
	}
}

// blockDials makes every dial wait for an hour.
func blockDials(s *store) {
	for _, m := range s.members {
		m.dials.mu.Lock()
		m.dials.next = time.Now().Add(time.Hour)
		m.dials.mu.Unlock()
	}
}

func TestARenewalLiftsTheLimitForAFailover(t *testing.T) {
	name := parallelLockName(t)
	a, b := must(faultproxy.Start(shared.Addrs()[0])), must(faultproxy.Start(shared.Addrs()[0]))
	defer a.Close()
	defer b.Close()
	s := storeAt(t, "etcd://"+a.Addr()+","+b.Addr())
	lease := acquire(t, lockerOf(t, s), name)
	for _, m := range s.members {
		wantErr(t, m.probe(testContext(t), s.prefix), nil)
	}
	blockDials(s)
	a.Cut()
	b.Cut()
	for _, m := range s.members {
		m.clientConn().WaitForStateChange(testContext(t), connectivity.Ready)
	}
	must(s.current.get(testContext(t))).end()

	wantErr(t, lease.Extend(testContext(t)), nil)
	release(t, lease)
}
