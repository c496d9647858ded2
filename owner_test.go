package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"testing"
	"testing/synctest"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/locktest"
)

// onBothBackends runs test over a quorum, and over the driver that the other stores share.
func onBothBackends(t *testing.T, o *redlock.Options, test func(*testing.T, *redlock.Locker)) {
	synctest.Test(t, func(t *testing.T) {
		overNodes, _ := locktest.New(t, 3, o)
		test(t, overNodes)
		c, err := driver.Configure(o)
		if err != nil {
			t.Fatal(err)
		}
		direct := func(_ context.Context, _ string, arrive func() error) error { return arrive() }
		overStore, err := driver.NewLocker(&memstore.Client{Service: &memstore.Service{}, Way: direct}, c)
		if err != nil {
			t.Fatal(err)
		}
		defer overStore.Close(t.Context())
		test(t, overStore)
	})
}

func wantOwner(t *testing.T, lk *redlock.Locker, l *redlock.Lease, pattern string) {
	t.Helper()
	st, err := lk.Inspect(t.Context(), l.Name())
	if err != nil || l.Owner() != st.Owner || !regexp.MustCompile("^"+pattern+"$").MatchString(st.Owner) {
		t.Errorf("%s is held by %q, %v; want %s", l.Name(), st.Owner, err, pattern)
	}
}

func TestEveryHolderHasAnOwner(t *testing.T) {
	for option, want := range map[string]string{"": fmt.Sprintf(".+@.+:%d", os.Getpid()), "billing": "billing"} {
		onBothBackends(t, &redlock.Options{Owner: option}, func(t *testing.T, lk *redlock.Locker) {
			wantOwner(t, lk, acquire(t, lk, "x", nil), want)
			wantOwner(t, lk, acquire(t, lk, "y", &redlock.AcquireOptions{Owner: "ann"}), "ann")
		})
	}
}

func TestOpenRefusesABadOwner(t *testing.T) {
	_, err := redlock.Open(t.Context(), []string{"127.0.0.1:1"}, &redlock.Options{Owner: "a\nb"})
	if !errors.Is(err, redlock.ErrBadOption) {
		t.Errorf("got error %v, want ErrBadOption", err)
	}
}

func TestResumeKeepsTheOwner(t *testing.T) {
	onBothBackends(t, &redlock.Options{Owner: "locker"}, func(t *testing.T, lk *redlock.Locker) {
		l := acquire(t, lk, "x", &redlock.AcquireOptions{Owner: "ann"})
		for _, step := range []struct {
			given, want string
			ownerless   bool // as the handles of earlier versions are
		}{{want: "ann"}, {given: "bob", want: "bob"}, {want: "bob"}, {ownerless: true, want: "locker"}} {
			handle, err := l.Handle()
			if err != nil {
				t.Fatal(err)
			}
			if step.ownerless {
				h, _ := contract.DecodeHandle(handle)
				handle, _ = contract.Handle{Name: h.Name, ID: h.ID, Token: h.Token}.Encode()
			}
			l, err = lk.Resume(t.Context(), handle, &redlock.AcquireOptions{Owner: step.given})
			if err != nil {
				t.Fatal(err)
			}
			wantOwner(t, lk, l, step.want)
		}
	})
}
