package etcd

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/backend"
)

const (
	// maxLine is how many waiters Inspect names.
	maxLine = 100
	// pageSize is how many keys List reads at once.
	pageSize = 500
)

func (s *store) line(ctx context.Context, name string) (line, error) {
	v, err := s.read(ctx, s.dir(name), getAll(s.dir(name)))
	return v.line, err
}

// describe is the status of a line, with the time that remains.
func (s *store) describe(ctx context.Context, l line) (backend.Status, error) {
	status := l.status()
	for _, e := range l.occupants() {
		left, err := s.remaining(ctx, e.lease)
		if err != nil {
			return status, err
		}
		status.Remaining = max(status.Remaining, left)
	}
	return status, nil
}

func (s *store) Inspect(ctx context.Context, name string) (backend.Status, error) {
	l, err := s.line(ctx, name)
	if err != nil {
		return backend.Status{}, err
	}
	status, err := s.describe(ctx, l)
	waiters := l.claims[len(l.holders()):]
	status.Waiting = len(waiters)
	for _, e := range waiters[:min(len(waiters), maxLine)] {
		w := backend.Waiter{Owner: e.record().Owner}
		if e.kind == shared {
			w.Mode = backend.Shared
		}
		if e.kind != foreign {
			w.Since = time.UnixMilli(e.record().Since)
		}
		status.Line = append(status.Line, w)
	}
	return status, err
}

func (s *store) List(ctx context.Context, match func(string) bool) (found []backend.Status, err error) {
	names, err := s.scan(ctx, match)
	for name, keys := range names {
		status, err := s.describe(ctx, newLine(s.dir(name), keys))
		if err != nil {
			return found, err
		}
		if status.Name = name; status.Held {
			found = append(found, status)
		}
	}
	return found, err
}

// scan returns the keys of all names that match, as they were at one revision.
func (s *store) scan(ctx context.Context, match func(string) bool) (map[string][]*mvccpb.KeyValue, error) {
	names, end := make(map[string][]*mvccpb.KeyValue), clientv3.WithRange(clientv3.GetPrefixRangeEnd(s.prefix))
	for last, revision := s.prefix, int64(0); ; {
		answer, err := s.do(ctx, clientv3.OpGet(last+"\x00", end, clientv3.WithLimit(pageSize), clientv3.WithRev(revision)))
		if err != nil {
			return names, err
		}
		page := answer.Get()
		for _, kv := range page.Kvs {
			last = string(kv.Key)
			if name := last[len(s.prefix):max(len(s.prefix), strings.LastIndex(last, "/"))]; name != "" && match(name) {
				names[name] = append(names[name], kv)
			}
		}
		if revision = cmp.Or(revision, page.Header.Revision); !page.More {
			return names, nil
		}
	}
}

// Break goes on until those who held the name at its first look are broken or gone: they may be
// resumed meanwhile, or keep the name. It spares whoever comes after them.
func (s *store) Break(ctx context.Context, name string, now bool) error {
	l, err := s.line(ctx, name)
	var last int64
	for _, e := range l.occupants() {
		if last = cmp.Or(e.record().Keeper, e.created); e.kind == foreign {
			return fmt.Errorf("%w: to end its lease, run: etcdctl lease revoke %x", backend.ErrForeignKey, e.lease)
		}
	}
	for ; err == nil; l, err = s.line(ctx, name) {
		if l.kept != nil {
			l.claims = append(l.claims, *l.kept)
		}
		done := true
		for _, e := range l.claims {
			if cmp.Or(e.record().Keeper, e.created) > last || e.record().Broken && !now {
				continue
			}
			done = false
			if _, err := s.doIf(ctx, breakOp(e, now), e.unchanged()); err != nil {
				return err
			}
		}
		if done {
			break
		}
	}
	return err
}

func breakOp(e entry, now bool) clientv3.Op {
	if now || e.kind == kept {
		return clientv3.OpDelete(e.key)
	}
	r := e.record()
	r.Broken, r.Token = true, e.token()
	return r.put(e.key, e.lease)
}
