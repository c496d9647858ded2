package once

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"example.com/redlock"
)

var (
	mu     sync.Mutex // guards groups, and the fields of every group
	groups map[lock]*group
)

// group is the callers of this process that wait for the same lock. Its leader goes to the store, and the followers
// wait for the leader. A group ends when it has no leader.
type group struct {
	lock      lock
	leader    *member
	followers []*member // in order of arrival
	// lastObstacle says why the group has to wait. blocked is closed when it is first set.
	lastObstacle *redlock.QuorumError
	blocked      chan struct{}
}

// member is a caller's place in a group.
type member struct {
	group *group
	// limit is when the caller stops waiting.
	limit time.Time
	// woken is closed when a follower becomes the leader, or is dismissed.
	woken chan struct{}
	// failure is the store's error, if that is why the follower was dismissed. It is set before woken is closed.
	failure error
}

// join adds a caller to the group of l. It reports whether the group is new, and the caller therefore its leader.
func join(l lock, limit time.Time) (m *member, first bool) {
	mu.Lock()
	defer mu.Unlock()
	m = &member{group: groups[l], limit: limit, woken: make(chan struct{})}
	if m.group != nil {
		m.group.followers = append(m.group.followers, m)
		return m, false
	}
	if groups == nil {
		groups = make(map[lock]*group)
	}
	m.group = &group{lock: l, leader: m, blocked: make(chan struct{})}
	groups[l] = m.group
	return m, true
}

// await returns nil when m is woken or ctx ends. After waitEnd it returns the obstacle, as soon as that is known,
// because even a short wait must find a free lock, and must tell a held lock from an outage.
func (m *member) await(ctx context.Context, waitEnd time.Time) error {
	waitOver := time.After(time.Until(waitEnd))
	var blocked <-chan struct{}
	for {
		select {
		case <-m.woken:
			return nil
		case <-ctx.Done():
			return nil
		case <-waitOver:
			blocked = m.group.blocked
		case <-blocked:
			return m.obstacle()
		}
	}
}

func (m *member) leads() bool {
	mu.Lock()
	defer mu.Unlock()
	return m.group.leader == m
}

// report records why the group has to wait.
func (m *member) report(reason error) {
	obstacle, ok := errors.AsType[*redlock.QuorumError](reason)
	if !ok {
		obstacle = &redlock.QuorumError{Op: "acquire", Name: m.group.lock.name, Reasons: []error{reason}}
	}
	mu.Lock()
	defer mu.Unlock()
	if m.group.lastObstacle == nil {
		close(m.group.blocked)
	}
	m.group.lastObstacle = obstacle
}

// obstacle returns the latest report, or nil.
func (m *member) obstacle() *redlock.QuorumError {
	mu.Lock()
	defer mu.Unlock()
	return m.group.lastObstacle
}

// dismiss ends the group and wakes all followers, if m is the leader. failure is nil if the result exists.
func (m *member) dismiss(failure error) {
	mu.Lock()
	defer mu.Unlock()
	if m.group.leader != m {
		return
	}
	for _, f := range m.group.followers {
		f.failure = failure
		close(f.woken)
	}
	m.group.endLocked()
}

// leave removes m from its group, and may be called again. A leader wakes only its successor, so that work which keeps
// failing does not make every follower call done each time. The successor is the first of those with the most time
// left, because the oldest follower would often give up before it has achieved anything.
func (m *member) leave() {
	mu.Lock()
	defer mu.Unlock()
	g := m.group
	if g.leader == m {
		if len(g.followers) == 0 {
			g.endLocked()
			return
		}
		m = slices.MaxFunc(g.followers, func(a, b *member) int { return a.limit.Compare(b.limit) })
		g.leader = m
		close(m.woken)
	}
	if i := slices.Index(g.followers, m); i >= 0 {
		g.followers = slices.Delete(g.followers, i, i+1)
	}
}

func (g *group) endLocked() {
	g.leader, g.followers = nil, nil
	delete(groups, g.lock)
	if len(groups) == 0 {
		groups = nil // a map does not shrink
	}
}
