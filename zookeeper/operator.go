package zookeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
)

// lineShown is how many waiters Inspect names.
const lineShown = 16

// ask runs requests that belong to no claim.
func ask[T any](ctx context.Context, s *store, requests func(*session) (T, error)) (none T, _ error) {
	seat, err := s.joinAny()
	if err != nil {
		return none, err
	}
	defer seat.leave()
	return call(ctx, seat, func() (T, error) { return requests(seat.session) })
}

// Inspect implements driver.Store.
func (s *store) Inspect(ctx context.Context, name string) (backend.Status, error) {
	dir := pathOf(s.base, name)
	return ask(ctx, s, func(s *session) (backend.Status, error) {
		if err := s.catchUp(dir); err != nil {
			return backend.Status{}, err
		}
		return s.status(dir, lineShown)
	})
}

// status describes the holders, and so many waiters. It passes over entries that go meanwhile.
func (s *session) status(dir string, waiters int) (st backend.Status, err error) {
	q, err := s.readQueue(dir)
	for i, e := range q {
		holds := !st.Held || st.Readers > 0 && st.Waiting == 0 && e.mode == backend.Shared
		if !holds && len(st.Line) == waiters {
			break
		}
		data, stat, err := s.conn.Get(dir + "/" + e.node)
		if errors.Is(err, zk.ErrNoNode) {
			continue
		} else if err != nil {
			return st, err
		}
		l := parseLabel(data)
		switch {
		case !holds:
			st.Waiting = max(st.Waiting, len(q)-i)
			st.Line = append(st.Line, backend.Waiter{Owner: l.owner, Mode: e.mode, Since: time.UnixMilli(stat.Ctime)})
			continue
		case e.mode == backend.Shared:
			st.Readers++
		case l.foreign:
			st.Owner, st.Since = l.owner, s.heldSince(dir, stat)
		default:
			st.Owner, st.Since, st.Token = l.owner, s.heldSince(dir, stat), fence.Token(stat.Czxid)
		}
		st.Held, st.Remaining = true, max(st.Remaining, l.ttl)
		st.Foreign, st.Broken = st.Foreign || l.foreign, st.Broken || !l.foreign && stat.Version > 0
	}
	return st, err
}

// heldSince is zero if the queue has changed since the holder came, because the holder may have waited.
func (s *session) heldSince(dir string, holder *zk.Stat) time.Time {
	if _, parent, err := s.conn.Exists(dir); err != nil || parent.Pzxid != holder.Czxid {
		return time.Time{}
	}
	return time.UnixMilli(holder.Ctime)
}

// List implements driver.Store.
func (s *store) List(ctx context.Context, match func(string) bool) ([]backend.Status, error) {
	return ask(ctx, s, func(s *session) (found []backend.Status, err error) {
		if err := s.catchUp(s.base); err != nil {
			return nil, err
		}
		err = s.walk(ctx, s.base, "", func(name string) error {
			if !match(name) {
				return nil
			}
			st, err := s.status(pathOf(s.base, name), 0)
			if st.Name = name; st.Held {
				found = append(found, st)
			}
			return err
		})
		return found, err
	})
}

// walk visits the names below dir, which begin with prefix. It goes on past what it may not read.
func (s *session) walk(ctx context.Context, dir, prefix string, visit func(name string) error) error {
	nodes, err := s.children(dir)
	for _, node := range nodes {
		if stop := cmp.Or(ctx.Err(), except(err, zk.ErrNoAuth)); stop != nil {
			return stop
		}
		if part, ok := unescape(node); ok {
			err = cmp.Or(visit(prefix+part), s.walk(ctx, dir+"/"+node, prefix+part+"/", visit), err)
		}
	}
	return err
}

// Break implements driver.Store.
func (s *store) Break(ctx context.Context, name string, now bool) error {
	dir := pathOf(s.base, name)
	_, err := ask(ctx, s, func(s *session) (any, error) {
		q, err := s.readLatestQueue(dir)
		if ctx.Err() != nil { // the holder may be a later one than the caller meant
			return nil, ctx.Err()
		}
		for _, e := range q[:q.holders()] {
			err = cmp.Or(err, except(s.breakNode(dir+"/"+e.node, now), zk.ErrNoNode))
		}
		return nil, err
	})
	return err
}

func (s *session) breakNode(path string, now bool) error {
	if now {
		return s.conn.Delete(path, anyVersion)
	}
	data, _, err := s.conn.Get(path)
	if err != nil {
		return err
	}
	if parseLabel(data).foreign {
		return fmt.Errorf("%w: the holder uses another library, and can only be broken at once", backend.ErrForeignKey)
	}
	_, err = s.conn.Set(path, data, anyVersion)
	return err
}
