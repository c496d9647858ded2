package zookeeper

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// waitersShown is how many waiters Inspect lists.
const waitersShown = 16

// query runs requests that belong to no claim. If it has to start a session, that serves ttl.
func query[T any](ctx context.Context, s *store, ttl time.Duration, requests func(*session) (T, error)) (none T, _ error) {
	user, err := s.useAnySession(ttl)
	if err != nil {
		return none, err
	}
	defer user.leave()
	return call(ctx, user, func() (T, error) { return requests(user.session) })
}

// Inspect implements driver.Store.
func (s *store) Inspect(ctx context.Context, name string) (backend.Status, error) {
	dir := pathOf(s.base, name)
	return query(ctx, s, adminTTL, func(s *session) (backend.Status, error) {
		if err := s.catchUp(dir); err != nil {
			return backend.Status{}, err
		}
		l, err := s.list(dir)
		if err == nil && len(l.nodes) == 0 {
			err = s.checkAccess()
		}
		if err != nil {
			return backend.Status{}, err
		}
		return s.status(l, waitersShown)
	})
}

// checkAccess returns an error if the namespace's ACL refuses the session. A missing znode does not show that, because
// ZooKeeper accepts any password, and tells everyone that a znode is missing.
func (s *session) checkAccess() error {
	if s.hasAccess.Load() {
		return nil
	}
	_, _, err := s.conn.Get(s.base)
	s.hasAccess.Store(err == nil)
	return ignore(err, zk.ErrNoNode)
}

// details has the data and the stat of the node of an entry. stat is nil if the node is gone.
type details struct {
	label
	stat *zk.Stat
}

func (s *session) readDetails(dir string, q queue) ([]details, error) {
	found := make([]details, len(q))
	return found, s.parallel(len(q), func(i int) error {
		data, stat, err := s.conn.Get(dir + "/" + q[i].node)
		if err == nil {
			found[i] = details{parseLabel(data), stat}
		}
		return ignore(err, zk.ErrNoNode)
	})
}

// status describes the holders and the first few waiters. It skips entries that disappear meanwhile.
func (s *session) status(l listing, waiters int) (st backend.Status, err error) {
	q, err := s.queueOf(l)
	var read []details
	for i, e := range q {
		sharesWithReaders := st.Readers > 0 && st.Waiting == 0 && e.mode == backend.Shared
		holds := !st.Held || sharesWithReaders
		if !holds && len(st.Line) == waiters {
			break
		}
		if rest := q[i:]; i == len(read) {
			more, err := s.readDetails(l.dir, rest[:min(rest.holders()+waiters, len(rest))])
			if err != nil {
				return st, err
			}
			read = append(read, more...)
		}
		d := read[i]
		switch {
		case d.stat == nil:
			continue
		case !holds:
			st.Waiting = max(st.Waiting, len(q)-i)
			st.Line = append(st.Line, backend.Waiter{Owner: d.owner, Mode: e.mode, Since: time.UnixMilli(d.stat.Ctime)})
			continue
		case e.mode == backend.Shared:
			st.Readers++
			if st.Readers <= contract.MaxReaderOwners {
				st.ReaderOwners = append(st.ReaderOwners, d.owner)
			}
		case d.foreign:
			st.Owner = d.owner
			st.Since = l.heldSince(d.stat)
		default:
			st.Owner = d.owner
			st.Since = l.heldSince(d.stat)
			st.Token = fence.Token(d.stat.Czxid)
		}
		st.Held = true
		st.Remaining = max(st.Remaining, d.ttl)
		st.Foreign = st.Foreign || d.foreign
		broken := !d.foreign && d.stat.Version > 0
		st.Broken = st.Broken || broken
	}
	return st, err
}

// heldSince is zero if the queue has changed since the holder joined it, because the holder may have waited.
func (l listing) heldSince(holder *zk.Stat) time.Time {
	if l.changed != holder.Czxid {
		return time.Time{}
	}
	return time.UnixMilli(holder.Ctime)
}

// Break implements driver.Store.
func (s *store) Break(ctx context.Context, name string, now bool) error {
	dir := pathOf(s.base, name)
	_, err := query(ctx, s, adminTTL, func(s *session) (any, error) {
		q, err := s.readLatestQueue(dir)
		if err := cmp.Or(ctx.Err(), err); err != nil { // by now the lock may have a different holder
			return nil, err
		}
		return nil, s.parallel(q.holders(), func(i int) error { return ignore(s.breakNode(dir+"/"+q[i].node, now), zk.ErrNoNode) })
	})
	return err
}

func (s *session) breakNode(path string, now bool) error {
	if now {
		return s.delete(path)
	}
	data, _, err := s.conn.Get(path)
	if err != nil {
		return err
	}
	if parseLabel(data).foreign {
		return fmt.Errorf("%w: the holder uses another library and cannot be told to stop; "+
			"only if it has stopped its work, try again with --now (BreakOptions.Now)", lockerr.ErrForeignKey)
	}
	_, err = s.conn.Set(path, data, anyVersion)
	return err
}
