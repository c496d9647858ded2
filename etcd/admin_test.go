package etcd

import (
	"fmt"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock"
)

func TestListReadsAllPages(t *testing.T) {
	prefix := fresh(t) + "/"
	lk := closing(t, must(Open(t.Context(), shared.URL()+"?prefix="+prefix, nil)))
	for batch := range pageSize / 100 {
		var puts []clientv3.Op
		for i := range 100 {
			puts = append(puts, clientv3.OpPut(fmt.Sprint(prefix, "m", batch*100+i), ""))
		}
		must(shared.client.Txn(bounded(t)).Then(puts...).Commit())
	}
	take(t, lk, "a")
	take(t, lk, "z")
	if got := must(lk.List(bounded(t), "")); len(got) != 2 {
		t.Errorf("got %+v", got)
	}
}

func TestOperatorsAskSideBySide(t *testing.T) {
	const n = 8
	name, holder := fresh(t), shared.locker(t)
	for i := range n {
		must(holder.Acquire(bounded(t), name, &redlock.AcquireOptions{Mode: redlock.Shared}))
		take(t, holder, fmt.Sprint(name, "-", i))
	}
	// No request is sent before n of its kind are under way.
	meeting := func() func() {
		var arrived atomic.Int32
		met, ctx := make(chan struct{}), bounded(t)
		return func() {
			if arrived.Add(1) == n {
				close(met)
			}
			select {
			case <-met:
			case <-ctx.Done():
				t.Error("the requests are sent one by one")
			}
		}
	}
	asking := func() *redlock.Locker {
		meet := meeting()
		return shared.locker(t, before(func(*pb.LeaseTimeToLiveRequest) { meet() }))
	}
	if s := must(asking().Inspect(bounded(t), name)); s.Readers != n || s.Remaining < lasting/2 {
		t.Errorf("got %+v", s)
	}
	if got := must(asking().List(bounded(t), name+"-*")); len(got) != n || got[n-1].Remaining < lasting/2 {
		t.Errorf("got %+v", got)
	}
	meet := meeting()
	breaking := shared.locker(t, before(func(*pb.TxnRequest) { meet() }))
	wantErr(t, breaking.Break(bounded(t), name, &redlock.BreakOptions{Now: true}), nil)
}
