package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// mustAcquire acquires a free lock on all nodes, with a TTL of 30 s.
func mustAcquire(t *testing.T, b *Backend, name, owner string) contract.Lease {
	t.Helper()
	l, err := b.Acquire(t.Context(), contract.Request{Name: name, Owner: owner, TTL: 30 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait() // lets the lease reach all nodes
	return l
}

// mustList calls List, and checks that it returns exactly these names.
func mustList(t *testing.T, b *Backend, pattern string, names ...string) []backend.Status {
	t.Helper()
	list, err := b.List(t.Context(), pattern)
	if err != nil {
		t.Fatal(err)
	}
	wantNames(t, list, names...)
	return list
}

func wantNames(t *testing.T, list []backend.Status, names ...string) {
	t.Helper()
	var got []string
	for _, s := range list {
		got = append(got, s.Name)
	}
	if !slices.Equal(got, names) {
		t.Fatalf("listed %q, want %q", got, names)
	}
}

func TestListAgreesWithInspect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// A bubble's clock starts in 2000, which is too early for a token to be read as a time.
		time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)))
		b, ms := newThreeNodeBackend(t, nil)
		took := time.Now()
		l := mustAcquire(t, b, "lease", "me")
		value, _, _ := ms[0].Get("redlock:{lease}")
		ms[0].Set("redlock:{persisted}", value, 0)
		ms[1].Set("redlock:{persisted}", value, 0)
		ms[2].Set("redlock:{partial}", value, 20*time.Second)
		for _, m := range ms {
			m.Set("redlock:{foreign}", "not ours", 0)
			m.Set("redlock:{old}", strings.Split(value, ":")[0]+":17", 10*time.Second)
			m.Set("redlock:{ahead}", fmt.Sprintf("%.32s:%d", value, took.Add(2*time.Minute).UnixMicro()), 10*time.Second)
			m.Set("redlock:other", "no lock", 0)
			m.Set("redlock:{}", value, 0)
			m.Set("redlock:{redlock:x}", value, 0)
		}
		time.Sleep(5 * time.Second)
		list := mustList(t, b, "", "ahead", "foreign", "lease", "old", "partial", "persisted")
		want := []backend.Status{
			{Held: true, Remaining: 5 * time.Second, Token: list[0].Token},
			{Held: true, Foreign: true, NoTTL: true, Remaining: -1},
			{Held: true, Owner: "me", Token: l.Token(), Since: took, Remaining: 25 * time.Second},
			{Held: true, Token: 17, Remaining: 5 * time.Second},
			{Partial: true, Owner: "me", Token: l.Token(), Since: took},
			{Held: true, Owner: "me", Token: l.Token(), Since: took, Remaining: -1, NoTTL: true},
		}
		for i, got := range list {
			if len(got.Votes) != 3 {
				t.Errorf("%q: votes %v, want 3 votes", got.Name, got.Votes)
			}
			seen, err := b.Inspect(t.Context(), got.Name)
			if err != nil || fmt.Sprint(seen) != fmt.Sprint(got) {
				t.Errorf("Inspect and List disagree\nInspect: %+v, %v\n   List: %+v", seen, err, got)
			}
			// Since is derived from the token, which has a resolution of one microsecond.
			if got.Since.Truncate(time.Millisecond).Equal(want[i].Since.Truncate(time.Millisecond)) {
				got.Since = want[i].Since
			}
			got.Votes, want[i].Name = nil, got.Name
			if fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", want[i]) {
				t.Errorf(" got %+v\nwant %+v", got, want[i])
			}
		}
		mustList(t, b, "?a*", "partial")
		_ = l.Release(t.Context())
		_ = b.Close(t.Context())
	})
}

// An application's own keys are not listed as locks.
func TestListOfPlainKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, &Config{PlainKeys: true})
		l := mustAcquire(t, b, "lease", "")
		value, _, _ := ms[0].Get("lease")
		for _, m := range ms {
			m.Set("settings", "of the application", 0)
			m.Set("like a lease", value[:34]+"nonsense", 0)
			m.Set("redlock:{x}", value, 0)
		}
		ms[0].Set("stray*", value, 0)
		mustList(t, b, "*", "lease", "stray*")
		mustList(t, b, `*\*`, "stray*")
		_ = l.Release(t.Context())
		_ = b.Close(t.Context())
	})
}

// Each request to a node is small, and listing does not initialise the node.
func TestListInPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memnode.New("a")
		var pages, calls, hellos, most int
		twice := alter(func(r *protocol.ScanReply) { r.Names = append(r.Names, r.Names...) }) // SCAN may return duplicates
		spied := m.Client().On(memnode.Scan, twice).On(memnode.Scan|memnode.Call|memnode.Hello, func(r memnode.Request) {
			switch body := r.Body.(type) {
			case protocol.Scan:
				pages, most = pages+1, max(most, body.Count)
			case *protocol.Call:
				calls, most = calls+1, max(most, len(body.Ops))
			case protocol.Hello:
				hellos++
			}
			r.Pass()
		})
		b, err := New([]Node{spied}, &Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		const leases, others = 200, 5000
		for i := range leases {
			m.Set(fmt.Sprintf("redlock:{%d}", i), strings.Repeat("a", 32)+":1", time.Minute)
		}
		for i := range others {
			m.Set(fmt.Sprint("other", i), "", 0)
		}
		list, err := b.List(t.Context(), "*")
		if err != nil || len(list) != leases {
			t.Fatalf("List returned %d locks and %v, want %d locks", len(list), err, leases)
		}
		if pages < others/scanCount || calls < leases/inspectBatch || most > scanCount || hellos != 0 {
			t.Errorf("got %d pages, %d calls, a largest request of %d and %d hellos, want small requests and no hellos", pages, calls, most, hellos)
		}
		if guard, _, ok := m.Get("redlock:node"); ok {
			t.Errorf("List initialised the node with the guard %s", guard)
		}
		_ = b.Close(t.Context())
	})
}

// A silent minority is reported in the votes, and delays List by only one timeout. Without a quorum, List
// returns what it has found together with the error.
func TestListWithoutSomeNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		for i := range 3 * inspectBatch {
			for _, m := range ms {
				m.Set(fmt.Sprintf("redlock:{%03d}", i), strings.Repeat("a", 32)+":1", time.Minute)
			}
		}
		ms[1].Freeze()
		begin := time.Now()
		list, err := b.List(t.Context(), "*")
		if took := time.Since(begin); err != nil || len(list) != 3*inspectBatch || took != requestTimeout {
			t.Fatalf("List returned %d locks and %v after %v, want %d locks after %v", len(list), err, took, 3*inspectBatch, requestTimeout)
		}
		if s := list[0]; !s.Held || s.Votes[1].Outcome != backend.OutcomeSilent {
			t.Errorf("got %+v, want a held lock with a silent second node", s)
		}
		ms[2].Down(true)
		list, err = b.List(t.Context(), "00*")
		var q *backend.QuorumError
		if !errors.Is(err, lockerr.ErrNoQuorum) || !errors.As(err, &q) || q.Op != "list" || q.Need != 2 ||
			!errors.Is(q.Votes[2].Err, memnode.ErrDown) {
			t.Errorf("got %+v, want an ErrNoQuorum from list that needs 2 votes and shows the third node as down", err)
		}
		if len(list) != 10 || list[0].Held || !list[0].Partial || list[0].Remaining != 0 {
			t.Errorf("got %+v, want 10 partial locks", list)
		}
		ms[1].Thaw()
		_ = b.Close(t.Context())
	})
}

// List only reads, so it works whatever the nodes' guards say.
func TestListOnNodesThatDoNotVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		l := mustAcquire(t, b, "x", "me")
		o, err := New([]Node{ms[0].Client(), ms[1].Client(), ms[2].Client()}, &Config{
			MaxTTL: 20 * time.Second, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		ms[0].Set("redlock:node", "quarantine:something", 0)
		if list := mustList(t, o, "*", "x"); !list[0].Held || list[0].Token != l.Token() {
			t.Errorf("got %+v, want a held lock with token %d", list, l.Token())
		}
		_ = o.Close(t.Context())
		_ = l.Release(t.Context())
		_ = b.Close(t.Context())
	})
}

// denyReads returns a node that denies reads. It also denies SCAN unless scans is true.
func denyReads(c *memnode.Client, scans bool) Node {
	if !scans {
		c = c.On(memnode.Scan, refuse(&protocol.CallError{Denied: true, Err: errors.New("NOPERM scan")}))
	}
	return c.On(memnode.Call, func(r memnode.Request) {
		denied := []protocol.Answer{{Code: protocol.Failed, Denied: true, Err: "can't run this command"}}
		r.Answer(&protocol.Reply{Answers: slices.Repeat(denied, len(opsOf(r)))}, nil)
	})
}

func TestListNotPermitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, read := range []bool{false, true} {
			m := memnode.New("a")
			m.Set("redlock:{x}", strings.Repeat("a", 32)+":1", time.Minute)
			b, err := New([]Node{denyReads(m.Client(), read)}, &Config{Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			list, err := b.List(t.Context(), "*")
			if len(list) != 0 || !errors.Is(err, lockerr.ErrNotPermitted) || !errors.Is(err, lockerr.ErrUnfit) {
				t.Errorf("SCAN allowed %v: got %v, %v, want no locks, ErrNotPermitted and ErrUnfit", read, list, err)
			}
			_ = b.Close(t.Context())
		}
	})
}

// List ends when the caller's context does, and when the backend is closed.
func TestListEndsOnCancelAndClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		for _, m := range ms {
			m.Freeze()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begin := time.Now()
		_, err := b.List(ctx, "*")
		if took := time.Since(begin); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, lockerr.ErrNoQuorum) || took != time.Second {
			t.Errorf("got %v after %v, want DeadlineExceeded and ErrNoQuorum after 1s", err, took)
		}
		done := make(chan error)
		go func() {
			_, err := b.List(t.Context(), "*")
			done <- err
		}()
		synctest.Wait()
		go b.Close(t.Context())
		if err := <-done; !errors.Is(err, lockerr.ErrClosed) || errors.Is(err, context.Canceled) {
			t.Errorf("during Close: got %v, want ErrClosed and not Canceled", err)
		}
		synctest.Wait()
	})
}

func TestListPatterns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		for _, name := range []string{"a", "a*", "a/b", "[a]", "\xff", "ключ"} {
			ms[0].Set("redlock:{"+name+"}", strings.Repeat("a", 32)+":1", time.Minute)
		}
		mustList(t, b, "a*", "a", "a*", "a/b")
		mustList(t, b, `a\*`, "a*")
		mustList(t, b, `\[*`, "[a]")
		mustList(t, b, "\xff", "\xff")
		mustList(t, b, "к*", "ключ")
		for _, pattern := range []string{"[", "[a", "[a-]", `x\`, "[а-я]", strings.Repeat("x", 1025)} {
			if list, err := b.List(t.Context(), pattern); list != nil || !errors.Is(err, lockerr.ErrBadOption) {
				t.Errorf("List(%q) = %v, %v, want ErrBadOption", pattern, list, err)
			}
		}
		_ = b.Close(t.Context())
	})
}
