package integration

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"example.com/redlock"
	"example.com/redlock/testkit/await"
)

// log is an observer that remembers.
type log struct {
	mu     sync.Mutex // guards events
	events []redlock.Event
}

func (l *log) observe(e redlock.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, e)
}

// of returns the events of a kind.
func (l *log) of(kind redlock.EventKind) (all []redlock.Event) {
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
func (l *log) count(kind redlock.EventKind, name string) int {
	return len(slices.DeleteFunc(l.of(kind), func(e redlock.Event) bool { return name != "" && e.Name != name }))
}

// nodes are the nodes that events of a kind named.
func (l *log) nodes(kind redlock.EventKind) (names []string) {
	for _, e := range l.of(kind) {
		names = append(names, e.Node)
	}
	return names
}

// await waits until more than before such events were seen.
func (l *log) await(t testing.TB, kind redlock.EventKind, name string, before int) {
	t.Helper()
	await.True(t, patience, fmt.Sprintf("event %q", kind), func() bool { return l.count(kind, name) > before })
}

// observed is open with a log of the client's events.
func (ns *nodes) observed(o *redlock.Options) (*redlock.Locker, *log) {
	ns.t.Helper()
	events := &log{}
	o.Observer = events.observe
	return ns.open(o), events
}
