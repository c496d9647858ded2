package zookeeper

import (
	"context"
	"errors"
	"maps"
	"path"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/internal/shared/wait"
)

const (
	// passInterval is the time between two passes of the janitor.
	passInterval = time.Second
	// linger is how long an empty parent is kept, so that a busy lock does not keep recreating it.
	linger = 2 * time.Second
	// passTimeout is how long a pass waits for one session.
	passTimeout = 5 * time.Second
	// lastPassTimeout is how long Close waits for the last pass.
	lastPassTimeout = 2 * time.Second
	// parentMark is the data of the parents that we create. A client cannot otherwise distinguish a
	// container from a persistent node that must stay.
	parentMark = "redlock: removed when empty"
)

// janitor removes what claims leave behind. The server removes only 10,000 empty containers a
// minute, and never a node of a live session. A janitor has a goroutine only while it has work.
type janitor struct {
	store *store
	// removing is a lock that removeParents holds, so that Close does not interrupt a removal.
	removing chan struct{}

	mu      sync.Mutex // guards what follows. store.mu is taken under it.
	working bool
	// orphans are the places of closed claims, which may still have a node.
	orphans map[*session][]*place
	// parents records when a claim last left each parent.
	parents map[string]time.Time
}

func newJanitor(s *store) *janitor {
	return &janitor{store: s, removing: make(chan struct{}, 1), orphans: map[*session][]*place{}, parents: map[string]time.Time{}}
}

// addOrphan queues a place whose node is to be deleted.
func (j *janitor) addOrphan(p *place) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.orphans[p.session] = append(j.orphans[p.session], p)
	j.start()
}

// finish removes a place whose node is gone from its session, and marks its parent.
func (j *janitor) finish(p *place) {
	p.leave()
	j.markParent(p.dir)
}

// markParent records that a parent may be empty now.
func (j *janitor) markParent(dir string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.parents[dir] = time.Now()
	j.start()
}

// start makes sure that the goroutine runs. mu is held.
func (j *janitor) start() {
	if !j.working {
		j.working = j.store.spawn(j.run)
	}
}

func (j *janitor) run() {
	ctx := j.store.lifeCtx
	for wait.Sleep(ctx, passInterval) {
		j.dropOrphans(ctx)
		j.removeParents(ctx, linger)
		stopped := j.stopIfIdle()
		if stopped {
			return
		}
	}
}

// stopIfIdle marks the goroutine as ended if there is no work, and reports whether it did.
func (j *janitor) stopIfIdle() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.working = len(j.orphans)+len(j.parents) > 0
	return !j.working
}

// dropOrphans deletes the orphans' nodes, and requeues the failures. It skips disconnected sessions.
func (j *janitor) dropOrphans(ctx context.Context) {
	for z, places := range j.takeOrphans() {
		bounded, cancel := context.WithTimeout(ctx, passTimeout)
		_ = z.parallel(len(places), func(i int) error {
			p := places[i]
			if bounded.Err() == nil && isGone(p.drop(bounded)) {
				j.finish(p)
			} else {
				j.addOrphan(p)
			}
			return nil
		})
		cancel()
	}
}

// takeOrphans returns the orphans that can be dropped now, and forgets those whose session has ended.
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

// removeParents removes the parents that have been unused for idle, and reports whether there were any.
// It tries each once, and only while connected, because the server eventually removes the rest.
func (j *janitor) removeParents(ctx context.Context, idle time.Duration) bool {
	select {
	case j.removing <- struct{}{}:
		defer func() { <-j.removing }()
	case <-ctx.Done():
		return false
	}
	dirs := j.takeParents(idle)
	if len(dirs) == 0 {
		return false
	}
	user := j.store.borrowSession((*session).connected)
	if user == nil {
		return false
	}
	defer user.leave()
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	_, err := call(ctx, user, func() (any, error) {
		return nil, user.parallel(len(dirs), func(i int) error {
			gone := ctx.Err() == nil && user.removeParent(dirs[i])
			if above := path.Dir(dirs[i]); gone && above != user.base {
				j.markParent(above)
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

// lastPass removes all marked parents, level by level.
func (j *janitor) lastPass(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lastPassTimeout)
	defer cancel()
	for {
		found := j.removeParents(ctx, 0)
		if !found {
			return
		}
	}
}

// removeParent removes dir if it is ours and empty, and reports whether it is gone. The server
// refuses the delete if a child has been created meanwhile.
func (s *session) removeParent(dir string) bool {
	data, stat, err := s.conn.Get(dir)
	if errors.Is(err, zk.ErrNoNode) { // its own parent may never have had a child, and the server would keep that
		return true
	}
	if err != nil || string(data) != parentMark || stat.NumChildren > 0 {
		return false
	}
	// A kazoo Lock fails if a parent that it has used disappears. Cversion counts the creates and
	// deletes of children, so up to 2, our node was the only child and kazoo has not queued here.
	if s.dialect == kazoo && stat.Cversion > 2 {
		return false
	}
	return s.deletes.do(&zk.DeleteRequest{Path: dir, Version: stat.Version}) == nil
}
