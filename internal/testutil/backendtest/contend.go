package backendtest

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/lockerr"
)

// Contend makes three clients compete for one lock while disturb kills, freezes and restarts servers.
// It checks that there is one holder at a time, that tokens grow, and that no entries are left
// behind.
//
// The progress function waits until every client has acquired the lock again, and fails the test if
// that takes a minute. Contend also calls progress before and after disturb. Both functions run on
// the test's goroutine.
func Contend(t *testing.T, h Harness, disturb func(progress func())) {
	t.Helper()
	c := &contest{fixture: newFixture(t, h), inside: make(map[*holder]backend.Mode)}
	for range 3 {
		c.contenders = append(c.contenders, &contender{client: c.client()})
	}
	c.during(func() {
		c.progress()
		disturb(c.progress)
		c.progress()
	})
	c.wantNoEntries()
}

// contest is one run of Contend.
type contest struct {
	*fixture
	contenders []*contender

	door   sync.Mutex // guards what follows
	inside map[*holder]backend.Mode
	// highest is the largest token so far, and written is the largest token of a writer.
	highest, written fence.Token
}

type contender struct {
	client Backend
	turns  atomic.Int64
	// obstacle is what the client has last waited for.
	obstacle atomic.Pointer[backend.Wait]
}

// during runs the contenders for as long as do runs.
func (c *contest) during(do func()) {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(c.Context())
	defer cancel()
	for _, who := range c.contenders {
		wg.Go(func() { c.contend(ctx, who) })
	}
	do()
}

func (c *contest) contend(ctx context.Context, who *contender) {
	const pace = 20 * time.Millisecond
	r := c.request(c.within(2 * time.Second)) // a loss is allowed, and delays the others for a TTL
	r.OnWait = func(w backend.Wait) { who.obstacle.Store(&w) }
	for i := 0; ctx.Err() == nil; i++ {
		r.Mode = []backend.Mode{writer, writer, reader}[i%3]
		h, err := c.acquire(ctx, who.client, r)
		if err == nil && c.enter(h, r.Mode) {
			who.turns.Add(1)
		}
		time.Sleep(pace) // gives a second holder time to come in
		if err == nil {
			err = c.leave(h)
		}
		switch {
		case err == nil, ctx.Err() != nil, errors.Is(err, lockerr.ErrNoQuorum), errors.Is(err, lockerr.ErrLost):
		case r.Mode == reader && errors.Is(err, lockerr.ErrUnsupported):
		default:
			c.Errorf("an outage is ErrNoQuorum or ErrLost, not %v", err)
			return
		}
	}
}

// enter checks a new holder. It returns false if the lease has already ended, because it then guarantees nothing.
func (c *contest) enter(h *holder, mode backend.Mode) bool {
	c.door.Lock()
	defer c.door.Unlock()
	now := time.Now()
	if !now.Before(h.Deadline()) {
		return false
	}
	for other, its := range c.inside {
		conflicts := mode == writer || its == writer
		if conflicts && now.Before(other.Deadline()) {
			c.Errorf("two holders at once, with tokens %d and %d", other.Token(), h.Token())
		}
	}
	floor := c.written
	if mode == writer {
		floor = c.highest
		c.written = h.Token()
	}
	if h.Token() <= floor {
		c.Errorf("token %d came after %d", h.Token(), floor)
	}
	c.inside[h] = mode
	c.highest = max(c.highest, h.Token())
	return true
}

func (c *contest) leave(h *holder) error {
	c.door.Lock()
	delete(c.inside, h)
	c.door.Unlock()
	return h.Release(c.Context())
}

func (c *contest) progress() {
	c.Helper()
	begin := time.Now()
	for i, who := range c.contenders {
		// The first of two turns may have been granted before the call.
		goal := who.turns.Load() + 2
		for who.turns.Load() < goal {
			if c.Failed() {
				c.FailNow()
			}
			if time.Since(begin) > time.Minute {
				c.Fatalf("client %d makes no progress, and last waited for %+v", i, who.obstacle.Load())
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
}
