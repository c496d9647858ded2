package integration

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
)

// eventLog is an observer that remembers. Events reach it some time after the call that caused them has
// returned, so a test awaits those that it expects.
type eventLog struct {
	mu     sync.Mutex // guards events
	events []redlock.Event
}

func (l *eventLog) observe(e redlock.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, e)
}

// of returns the events of a kind.
func (l *eventLog) of(kind redlock.EventKind) (all []redlock.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.events {
		if e.Kind == kind {
			all = append(all, e)
		}
	}
	return all
}

// count is how many events of a kind there were, of a name if it is not empty.
func (l *eventLog) count(kind redlock.EventKind, name string) int {
	return len(slices.DeleteFunc(l.of(kind), func(e redlock.Event) bool { return name != "" && e.Name != name }))
}

// nodes are the nodes that events of a kind named.
func (l *eventLog) nodes(kind redlock.EventKind) (names []string) {
	for _, e := range l.of(kind) {
		names = append(names, e.Node)
	}
	return names
}

// await waits until more than before such events were seen.
func (l *eventLog) await(t testing.TB, kind redlock.EventKind, name string, before int) {
	t.Helper()
	await.True(t, patience, fmt.Sprintf("event %q", kind), func() bool { return l.count(kind, name) > before })
}

// exactly waits for n such events, and fails the test if there are more.
func (l *eventLog) exactly(t testing.TB, n int, kind redlock.EventKind, name string) {
	t.Helper()
	l.await(t, kind, name, n-1)
	if got := l.count(kind, name); got != n {
		t.Errorf("%d events %q, want %d: %+v", got, kind, n, l.of(kind))
	}
}

// logged waits until a client's log has each of the texts. Lines arrive as late as events do.
func logged(t testing.TB, lines *testaid.Buffer, texts ...string) {
	t.Helper()
	for _, text := range texts {
		await.True(t, patience, fmt.Sprintf("the log says %q", text), func() bool { return strings.Contains(lines.String(), text) })
	}
}

// observed is open with a log of the client's events.
func (rs *redisServers) observed(o *redlock.Options) (*redlock.Locker, *eventLog) {
	rs.T.Helper()
	events := &eventLog{}
	o.Observer = events.observe
	return rs.open(o), events
}
