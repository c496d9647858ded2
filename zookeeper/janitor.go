package zookeeper

import (
	"context"
	"errors"
	"maps"
	"path"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

const (
	// roundEvery is the pause between two rounds of the janitor.
	roundEvery = time.Second
	// linger is how long an empty parent is kept, so that a name in use does not make it again and again.
	linger = 2 * time.Second
	// roundLimit is how long a round waits for one session, and lastRoundLimit how long Close does.
	roundLimit     = 5 * time.Second
	lastRoundLimit = 2 * time.Second
	// parentMark is the data of the parents that we make. ZooKeeper does not tell a container from a
	// node that somebody has made to stay.
	parentMark = "redlock: removed when empty"
)

// janitor removes what claims leave behind. The server removes only 10,000 empty containers a
// minute, and no node of a session that lives. A janitor has a goroutine only while it has work.
type janitor struct {
	store *store
	// sweeping holds one during a sweep, so that Close does not cut one short.
	sweeping chan struct{}

	mu      sync.Mutex // guards what follows. store.mu is taken under it.
	working bool
	// orphans are the places of closed claims, which may still have a node.
	orphans map[*session][]*place
	// parents says when each was last left.
	parents map[string]time.Time
}

func newJanitor(s *store) *janitor {
	return &janitor{store: s, sweeping: make(chan struct{}, 1), orphans: map[*session][]*place{}, parents: map[string]time.Time{}}
}

// adopt takes a place that is to be dropped.
func (j *janitor) adopt(p *place) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.orphans[p.session] = append(j.orphans[p.session], p)
	j.start()
}

// clear takes a place that has no node any more.
func (j *janitor) clear(p *place) {
	p.leave()
	j.vacate(p.dir)
}

// vacate notes that a parent may be empty now.
func (j *janitor) vacate(dir string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.parents[dir] = time.Now()
	j.start()
}

// start makes sure that rounds are made. mu is held.
func (j *janitor) start() {
	if !j.working {
		j.working = j.store.spawn(j.run)
	}
}

func (j *janitor) run() {
	for life := j.store.life; sleep(life, roundEvery); {
		j.dropOrphans(life)
		j.sweep(life, linger)
		if j.rest() {
			return
		}
	}
}

// rest ends the work if there is none.
func (j *janitor) rest() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.working = len(j.orphans)+len(j.parents) > 0
	return !j.working
}

// dropOrphans costs nothing for a session without a link.
func (j *janitor) dropOrphans(ctx context.Context) {
	for z, places := range j.takeOrphans() {
		bounded, cancel := context.WithTimeout(ctx, roundLimit)
		_ = z.sideBySide(len(places), func(i int) error {
			p := places[i]
			if bounded.Err() == nil && isGone(p.drop(bounded)) {
				j.clear(p)
			} else {
				j.adopt(p)
			}
			return nil
		})
		cancel()
	}
}

// takeOrphans returns those that can be dropped now, and forgets those whose session has ended.
func (j *janitor) takeOrphans() map[*session][]*place {
	j.mu.Lock()
	defer j.mu.Unlock()
	due := map[*session][]*place{}
	for z, places := range j.orphans {
		if z.ended() {
			delete(j.orphans, z)
		} else if z.connected() {
			due[z] = places
			delete(j.orphans, z)
		}
	}
	return due
}

// sweep removes the parents that have been left for a time, and reports whether there were any.
// Each gets one try, and none without a link: the server removes the rest in the end.
func (j *janitor) sweep(ctx context.Context, idle time.Duration) bool {
	select {
	case j.sweeping <- struct{}{}:
		defer func() { <-j.sweeping }()
	case <-ctx.Done():
		return false
	}
	dirs := j.takeParents(idle)
	if len(dirs) == 0 {
		return false
	}
	seat := j.store.borrow((*session).connected)
	if seat == nil {
		return false
	}
	defer seat.leave()
	ctx, cancel := context.WithTimeout(ctx, roundLimit)
	defer cancel()
	_, err := call(ctx, seat, func() (any, error) {
		return nil, seat.sideBySide(len(dirs), func(i int) error {
			gone := ctx.Err() == nil && seat.removeParent(dirs[i])
			if above := path.Dir(dirs[i]); gone && above != seat.base {
				j.vacate(above)
			}
			return nil
		})
	})
	return err == nil
}

func (j *janitor) takeParents(idle time.Duration) (dirs []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	maps.DeleteFunc(j.parents, func(dir string, left time.Time) bool {
		due := time.Since(left) >= idle
		if due {
			dirs = append(dirs, dir)
		}
		return due
	})
	return dirs
}

// lastRound removes all parents that wait for it, level by level.
func (j *janitor) lastRound(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lastRoundLimit)
	defer cancel()
	for j.sweep(ctx, 0) {
	}
}

// removeParent removes dir if it is ours and empty, and reports whether it is gone. The server
// refuses the delete if a child has come meanwhile.
func (s *session) removeParent(dir string) bool {
	data, stat, err := s.conn.Get(dir)
	if errors.Is(err, zk.ErrNoNode) { // the one above may never have had a child, and no server removes it then
		return true
	}
	if err != nil || string(data) != parentMark || stat.NumChildren > 0 {
		return false
	}
	// A Lock of kazoo fails once a parent that it has seen is gone. It has not stood in the queue of
	// one whose only child was ours: the version counts each create and each delete.
	if s.dialect == kazoo && stat.Cversion > 2 {
		return false
	}
	return s.deletes.do(&zk.DeleteRequest{Path: dir, Version: stat.Version}) == nil
}
