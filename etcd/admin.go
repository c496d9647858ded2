package etcd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

const (
	// waitersShown is how many waiters Inspect names.
	waitersShown = 100
	// pageSize is how many keys List reads at once.
	pageSize = 1000
)

func (s *store) queue(ctx context.Context, name string) (queue, error) {
	v, err := s.read(ctx, s.dir(name), getAll(s.dir(name)))
	return v.queue, err
}

// describe returns the status of each queue, with the time that remains.
func (s *store) describe(ctx context.Context, queues ...queue) ([]backend.Status, error) {
	type occupant struct {
		queue     int
		key       entry
		remaining time.Duration
	}
	var occupants []occupant
	statuses := make([]backend.Status, len(queues))
	for i, q := range queues {
		statuses[i] = q.status()
		for k, e := range q.occupants() {
			occupants = append(occupants, occupant{queue: i, key: e})
			if e.kind == kindShared && k < contract.MaxReaderOwners {
				statuses[i].ReaderOwners = append(statuses[i].ReaderOwners, e.record().Owner)
			}
		}
	}
	err := parallel(ctx, len(occupants), fanOut, func(ctx context.Context, i int) (err error) {
		occupants[i].remaining, err = s.remaining(ctx, occupants[i].key.lease)
		return err
	})
	for _, o := range occupants {
		statuses[o.queue].Remaining = max(statuses[o.queue].Remaining, o.key.timeLeft(o.remaining))
	}
	return statuses, err
}

func (s *store) Inspect(ctx context.Context, name string) (backend.Status, error) {
	q, err := s.queue(ctx, name)
	if err != nil {
		return backend.Status{}, err
	}
	statuses, err := s.describe(ctx, q)
	status := statuses[0]
	waiters := q.claims[len(q.holders()):]
	status.Waiting = len(waiters)
	for _, e := range waiters[:min(len(waiters), waitersShown)] {
		w := backend.Waiter{Owner: e.record().Owner}
		if e.kind == kindShared {
			w.Mode = backend.Shared
		}
		if e.kind != kindForeign {
			w.Since = time.UnixMilli(e.record().Since)
		}
		status.Line = append(status.Line, w)
	}
	return status, err
}

func (s *store) List(ctx context.Context, match func(string) bool) ([]backend.Status, error) {
	keys, err := s.scan(ctx, match)
	if err != nil {
		return nil, err
	}
	names := slices.Collect(maps.Keys(keys))
	queues := make([]queue, len(names))
	for i, name := range names {
		queues[i] = newQueue(s.dir(name), keys[name])
	}
	found, err := s.describe(ctx, queues...)
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		found[i].Name = name
	}
	return slices.DeleteFunc(found, func(s backend.Status) bool { return !s.Held }), nil
}

// scan returns the keys of all names that match, as they were at one revision.
func (s *store) scan(ctx context.Context, match func(string) bool) (map[string][]*mvccpb.KeyValue, error) {
	names, end := make(map[string][]*mvccpb.KeyValue), clientv3.WithRange(clientv3.GetPrefixRangeEnd(s.prefix))
	last := s.prefix
	var revision int64 // 0 for the first page, which fixes it
	for {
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
		revision = cmp.Or(revision, page.Header.Revision)
		if !page.More {
			return names, nil
		}
	}
}

// Break repeats until the claims that held the lock at its first read are broken or gone, because they may be resumed
// or set a minimum hold in the meantime. Later claims are not affected.
func (s *store) Break(ctx context.Context, name string, now bool) error {
	q, err := s.queue(ctx, name)
	if err != nil {
		return err
	}
	var last int64 // the create revision of the last claim to break
	for _, e := range q.occupants() {
		if e.kind == kindForeign {
			return fmt.Errorf("%w: only if that program has stopped its work, set etcdctl's login and TLS variables if needed, and run: %s",
				lockerr.ErrForeignKey, s.deleteCommand(e.key))
		}
		last = cmp.Or(e.record().Keeper, e.created)
	}
	for {
		if q.kept != nil {
			q.claims = append(q.claims, *q.kept)
		}
		due := slices.DeleteFunc(q.claims, func(e entry) bool {
			r := e.record()
			later := cmp.Or(r.Keeper, e.created) > last
			done := r.Broken && !now
			return later || done
		})
		if len(due) == 0 {
			return nil
		}
		err = parallel(ctx, len(due), fanOut, func(ctx context.Context, i int) error {
			_, err := s.doIf(ctx, breakOp(due[i], now), due[i].unchanged())
			return err
		})
		if err != nil {
			return err
		}
		q, err = s.queue(ctx, name)
		if err != nil {
			return err
		}
	}
}

// deleteCommand returns a shell command that deletes key. Revoking the key's lease instead would also delete its owner's
// other keys. The endpoints are given as a variable, because etcdctl refuses a flag whose variable is set.
func (s *store) deleteCommand(key string) string {
	quote := func(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
	var urls []string
	for _, e := range s.endpoints {
		urls = append(urls, e.url())
	}
	return "ETCDCTL_ENDPOINTS=" + quote(strings.Join(urls, ",")) + " etcdctl del -- " + quote(key)
}

func breakOp(e entry, now bool) clientv3.Op {
	if now || e.kind == kindKept {
		return clientv3.OpDelete(e.key)
	}
	r := e.record()
	r.Broken = true
	r.Token = e.token()
	return r.put(e.key, e.lease)
}
