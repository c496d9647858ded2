package quorum

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
)

// dialledNode is a node whose address can be checked. Each check lasts for takes, and ends with err.
type dialledNode struct {
	*memnode.Client
	takes  time.Duration
	err    error
	opened time.Time

	mu     sync.Mutex // guards checks and takes
	checks []time.Duration
}

func (n *dialledNode) CanCheckAddress() bool { return true }

func (n *dialledNode) CheckAddress(context.Context) (moved bool, err error) {
	n.mu.Lock()
	n.checks = append(n.checks, time.Since(n.opened))
	takes := n.takes
	n.mu.Unlock()
	time.Sleep(takes)
	return false, n.err
}

// open returns a backend whose only node is n.
func (n *dialledNode) open(t *testing.T, maxTTL time.Duration) (*memCluster, *Backend) {
	c := newBlankNodes(t, 1)
	c.openWith(&Config{MaxTTL: maxTTL}, nil).Init(t.Context(), backend.InitOptions{Force: true})
	n.opened = time.Now()
	return c, c.openWith(&Config{MaxTTL: maxTTL}, func(_ int, client *memnode.Client) Node {
		n.Client = client
		return n
	})
}

// wantChecks fails the test unless the checks so far have begun at these seconds.
func (n *dialledNode) wantChecks(t *testing.T, seconds ...float64) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.EqualFunc(n.checks, seconds, func(d time.Duration, s float64) bool { return d.Seconds() == s }) {
		t.Errorf("checks at %v, want them at the seconds %v", n.checks, seconds)
	}
}

func TestAHolderChecksItsAddressHoweverSeldomItRenews(t *testing.T) {
	for maxTTL, every := range map[time.Duration]float64{time.Hour: 10, 30 * time.Second: 10, 3 * time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			n := &dialledNode{takes: 100 * time.Millisecond}
			c, b := n.open(t, maxTTL)
			held := c.acquire(b, contract.Request{Name: "x", TTL: maxTTL})
			time.Sleep(time.Duration(3.5 * every * float64(time.Second)))
			if err := held.Release(t.Context()); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Hour)
			n.wantChecks(t, every, 2*every, 3*every)
		})
	}
}

func TestOnlyAnIdleClientWaitsForTheCheckOfItsAddress(t *testing.T) {
	for _, err := range []error{nil, errors.New("timeout")} {
		synctest.Test(t, func(t *testing.T) {
			n := &dialledNode{takes: time.Second, err: err}
			c, b := n.open(t, 30*time.Second)
			lockTakes := func() time.Duration {
				began := time.Now()
				_ = c.acquire(b, request10s).Release(t.Context())
				return time.Since(began)
			}
			for range 100 {
				if took := lockTakes(); took != 0 {
					t.Fatalf("with the error %v, a lock of a busy client took %v, want no wait", err, took)
				}
				time.Sleep(700 * time.Millisecond)
			}
			time.Sleep(time.Minute)
			if took := lockTakes(); took != n.takes {
				t.Errorf("with the error %v, the lock of an idle client took %v, want the %v of a check", err, took, n.takes)
			}
		})
	}
}

// A check ends long after its timeout if the process is frozen meanwhile, as a serverless function is between two calls.
func TestACheckOfTheAddressThatWasFrozenIsRepeated(t *testing.T) {
	const frozen, afterThaw = time.Minute, 100 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		n := &dialledNode{takes: frozen + afterThaw}
		c, b := n.open(t, 30*time.Second)
		time.Sleep(10 * time.Second)
		_ = c.acquire(b, request10s).Release(t.Context()) // begins a check, and does not wait for it
		time.Sleep(frozen)
		n.mu.Lock()
		n.takes = time.Second
		n.mu.Unlock()
		began := time.Now()
		c.acquire(b, request10s)
		if took, want := time.Since(began), afterThaw+time.Second; took != want {
			t.Errorf("the next lock took %v, want the %v until a new check has ended", took, want)
		}
	})
}

func TestAFailedCheckOfTheAddressIsRetriedSoonAndThenSeldom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &dialledNode{err: errors.New("the server is full")}
		c, b := n.open(t, 30*time.Second)
		c.acquire(b, request10s)
		time.Sleep(40 * time.Second)
		n.wantChecks(t, 10, 12.5, 17.5, 27.5, 37.5)
	})
}
