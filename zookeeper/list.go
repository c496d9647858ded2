package zookeeper

import (
	"cmp"
	"context"
	"sync"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/backend"
)

// List implements driver.Store.
func (s *store) List(ctx context.Context, match func(string) bool) ([]backend.Status, error) {
	return query(ctx, s, adminTTL, func(s *session) ([]backend.Status, error) {
		if err := s.catchUp(s.base); err != nil {
			return nil, err
		}
		w := &walk{session: s, match: match}
		w.ctx, w.stop = context.WithCancelCause(ctx)
		defer w.stop(nil)
		base, err := s.list(s.base)
		if err == nil {
			err = w.descend(base, "")
		}
		return w.found, cmp.Or(context.Cause(w.ctx), err)
	})
}

// walk is one call of List. It skips nodes that it may not read, and stops at any other error.
type walk struct {
	*session
	ctx  context.Context
	stop context.CancelCauseFunc

	mu    sync.Mutex // guards found, and is held during match
	match func(name string) bool
	found []backend.Status
}

// descend visits the names below a node, which begin with prefix.
func (w *walk) descend(l listing, prefix string) error {
	return w.parallel(len(l.nodes), func(i int) error {
		part, isName := unescape(l.nodes[i])
		if !isName || w.ctx.Err() != nil {
			return nil
		}
		err := w.visit(l.dir+"/"+l.nodes[i], prefix+part)
		if ignore(err, zk.ErrNoAuth) != nil {
			w.stop(err)
		}
		return err
	})
}

func (w *walk) visit(dir, name string) error {
	l, err := w.list(dir)
	if err != nil {
		return err
	}
	if w.matches(name) {
		var st backend.Status
		st, err = w.status(l, 0)
		if st.Held {
			st.Name = name
			w.add(st)
		}
	}
	if ignore(err, zk.ErrNoAuth) != nil {
		return err
	}
	return cmp.Or(w.descend(l, name+"/"), err)
}

func (w *walk) matches(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.match(name)
}

func (w *walk) add(st backend.Status) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.found = append(w.found, st)
}
