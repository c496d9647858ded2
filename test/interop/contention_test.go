package interop

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/test/internal/naive"
)

const (
	// turns is how many locks each client takes. Then it stops: the rivals know no queue, and
	// could starve another client for ever.
	turns = 15
	// contendWithin bounds all turns together.
	contendWithin = 2 * time.Minute
	// holding is the work under each lock.
	holding = 2 * time.Millisecond
)

// turn is one lock, from when it was had until its holder could not act any
// more: it called release, or the lock's time was over.
type turn struct {
	who      string
	from, to instant
}

// overlaps lists the turns that began before an earlier one was over.
func overlaps(list []turn) []string {
	list = slices.SortedFunc(slices.Values(list), func(a, b turn) int { return cmp.Compare(a.from, b.from) })
	var found []string
	for i, last := 1, 0; i < len(list); i++ {
		if list[i].from < list[last].to {
			found = append(found, fmt.Sprintf("%s began %v before %s was over",
				list[i].who, time.Duration(list[last].to-list[i].from), list[last].who))
		}
		if list[i].to > list[last].to {
			last = i
		}
	}
	return found
}

// contend lets all clients take the same name in turns, until each has had its
// share, and returns all turns.
func contend(t *testing.T, name string, clients map[string]client) []turn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), contendWithin)
	defer cancel()
	var (
		wg   sync.WaitGroup
		mu   sync.Mutex // guards list
		list []turn
	)
	for who, client := range clients {
		wg.Go(func() {
			for i := range turns {
				turn, err := takeTurn(ctx, client, name)
				turn.who = fmt.Sprintf("%s's lock number %d", who, i+1)
				if err != nil {
					t.Errorf("%s failed with %v, want no error", turn.who, err)
					return
				}
				mu.Lock()
				list = append(list, turn)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return list
}

// takeTurn takes the name once.
func takeTurn(ctx context.Context, c client, name string) (turn, error) {
	h, err := c.wait(ctx, name, longTTL)
	if err != nil {
		return turn{}, err
	}
	<-time.After(holding)
	until := h.until()
	released, err := h.release()
	return turn{from: h.from(), to: min(until, released)}, err
}

func TestAllKindsContendWithoutOverlap(t *testing.T) {
	onEachSize(t, func(t *testing.T, rs *redisServers) {
		clients := make(map[string]client)
		for _, k := range append([]kind{ours}, rivals...) {
			for i := range 2 {
				clients[fmt.Sprintf("%s %d", k.name, i+1)] = rs.open(t, k)
			}
		}
		list := contend(t, "contended", clients)
		for _, found := range overlaps(list) {
			t.Errorf("%s, want no overlap", found)
		}
	})
}

// TestALockThatLocksNothingIsSeen: a check that passes with it is worth nothing.
func TestALockThatLocksNothingIsSeen(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	clients := map[string]client{
		"redlock": rs.open(t, ours), "redsync": rs.open(t, redsync), "node-redlock": rs.open(t, nodejs), "nothing": nothing{},
	}
	await.True(t, contendWithin, "two turns overlap", func() bool {
		return len(overlaps(contend(t, "contended", clients))) > 0
	})
}

// nothing is a client that is never refused.
type nothing struct{ naive.None }

func (n nothing) try(name string, ttl time.Duration) (held, error) {
	return n.wait(context.Background(), name, ttl)
}

func (n nothing) wait(ctx context.Context, name string, ttl time.Duration) (held, error) {
	unlock, err := n.Lock(ctx, name, ttl)
	return nothingHeld{now(), unlock}, err
}

func (nothing) close() {}

type nothingHeld struct {
	had    instant
	unlock func(context.Context) error
}

func (h nothingHeld) from() instant  { return h.had }
func (h nothingHeld) until() instant { return h.had.add(longTTL) }
func (h nothingHeld) extend() error  { return nil }

func (h nothingHeld) release() (instant, error) {
	at := now()
	return at, h.unlock(context.Background())
}

func TestOverlapsAreFoundWhateverLiesBetween(t *testing.T) {
	apart := []turn{{"a", 1, 3}, {"b", 3, 5}, {"c", 9, 10}}
	if found := overlaps(apart); len(found) > 0 {
		t.Errorf("turns that only touch: %q", found)
	}
	around := []turn{{"c", 6, 7}, {"a", 1, 10}, {"b", 2, 3}} // c meets a, not its neighbour b
	if found := overlaps(around); len(found) != 2 {
		t.Errorf("two turns within a third: %q", found)
	}
}
