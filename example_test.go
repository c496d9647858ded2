package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/locktest"
)

// charge represents work that must not be done twice.
func charge(context.Context, string, fence.Token) error { return nil }

// This example locks on a single Redis server in best-effort mode. If a second holder would do
// damage, run "redlock init" once, pass nil options, and have the resource check the fencing token.
func ExampleOpen() {
	ctx := context.Background()
	lk, err := redlock.Open(ctx, []string{"redis://localhost:6379"}, &redlock.Options{BestEffort: true})
	if err != nil {
		log.Fatal(err)
	}
	defer lk.Close(ctx)
	err = lk.Do(ctx, "invoice/42", nil, func(ctx context.Context, l *redlock.Lease) error {
		fmt.Println("holding", l.Name()) // ctx is cancelled if the lock is lost
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
}

func ExampleLocker_Do() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	err := lk.Do(ctx, "invoice/42", nil, func(ctx context.Context, l *redlock.Lease) error {
		fmt.Println("held:", l.Name(), "until the context ends:", ctx.Err() == nil)
		return nil
	})
	fmt.Println("error:", err)
	// Output:
	// held: invoice/42 until the context ends: true
	// error: <nil>
}

// This example distinguishes the usual errors. Whether a retry is safe depends on whether the function
// began, because the function may have done part of its work.
func ExampleLocker_Do_errors() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	other, err := lk.Acquire(ctx, "invoice/42", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer other.Release(ctx)

	for _, name := range []string{"invoice/42", "invoice/43"} {
		began := false
		err := lk.Do(ctx, name, &redlock.AcquireOptions{Wait: redlock.NoWait}, func(ctx context.Context, l *redlock.Lease) error {
			began = true
			return charge(ctx, name, l.Token())
		})
		switch {
		case err == nil:
			fmt.Println(name, "is charged")
		case began: // the function's own error, or ErrLost, for example
			fmt.Println(name, "may have been charged:", err)
		case errors.Is(err, redlock.ErrHeld):
			fmt.Println(name, "is locked by another client, so try again later")
		case errors.Is(err, redlock.ErrNoQuorum):
			fmt.Println("the store is unavailable, so try again later")
		default:
			fmt.Println(name, "could not be locked:", err)
		}
	}
	// Output:
	// invoice/42 is locked by another client, so try again later
	// invoice/43 is charged
}

func ExampleLocker_TryDo() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	other, err := lk.Acquire(ctx, "invoice/42", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer other.Release(ctx)

	for _, name := range []string{"invoice/42", "invoice/43"} {
		ran, err := lk.TryDo(ctx, name, nil, func(ctx context.Context, l *redlock.Lease) error {
			return charge(ctx, name, l.Token())
		})
		fmt.Println(name, ran, err)
	}
	// Output:
	// invoice/42 false <nil>
	// invoice/43 true <nil>
}

// Use Acquire to handle the wait separately from the work. Lease.Do then gives the work a context that
// ends with the caller's context and with the lease, and releases the lease.
func ExampleLocker_Acquire() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	lease, err := lk.Acquire(ctx, "invoice/42", &redlock.AcquireOptions{Wait: 30 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	err = lease.Do(ctx, func(ctx context.Context, l *redlock.Lease) error {
		return charge(ctx, l.Name(), l.Token())
	})
	fmt.Println("error:", err)
	// Output:
	// error: <nil>
}

// The context ends with the lease, and context.Cause gives the reason.
func ExampleLease_Context() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	lease, err := lk.Acquire(ctx, "deploy", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release(ctx)

	// An operator breaks the lock. Extend notices that now, rather than at the next automatic renewal.
	if err := lk.Break(ctx, "deploy", nil); err != nil {
		log.Fatal(err)
	}
	fmt.Println("extended:", lease.Extend(ctx) == nil)

	<-lease.Context().Done()
	fmt.Println("lost:", errors.Is(context.Cause(lease.Context()), redlock.ErrLost))
	// Output:
	// extended: false
	// lost: true
}

// Readers hold a lock together in Shared mode, and exclude a writer.
func ExampleLocker_Acquire_shared() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	for _, reader := range []string{"search", "export"} {
		lease, err := lk.Acquire(ctx, "catalog", &redlock.AcquireOptions{Mode: redlock.Shared})
		if err != nil {
			log.Fatal(err)
		}
		defer lease.Release(ctx)
		fmt.Println(reader, "is reading")
	}
	_, err := lk.TryAcquire(ctx, "catalog", nil)
	fmt.Println("a writer has to wait:", errors.Is(err, redlock.ErrHeld))
	// Output:
	// search is reading
	// export is reading
	// a writer has to wait: true
}

// A minimum hold keeps the lock after the function has returned, so this alert is sent at most once an hour.
func ExampleLocker_Do_minHold() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	for _, host := range []string{"host-a", "host-b"} {
		options := &redlock.AcquireOptions{MinHold: time.Hour, Wait: redlock.NoWait, Owner: host}
		err := lk.Do(ctx, "alert/disk-full", options, func(context.Context, *redlock.Lease) error {
			fmt.Println(host, "sends the alert")
			return nil
		})
		if kept, ok := errors.AsType[*redlock.KeptError](err); ok {
			fmt.Println(host, "skips it, because", kept.Owner, "has sent it")
		} else if err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// host-a sends the alert
	// host-b skips it, because host-a has sent it
}

func ExampleLocker_Inspect() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	lease, err := lk.Acquire(ctx, "deploy", &redlock.AcquireOptions{Owner: "host-a"})
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release(ctx)

	status, err := lk.Inspect(ctx, "deploy")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("held: %t, owner: %s, waiting: %d\n", status.Held, status.Owner, status.Waiting)
	// Output:
	// held: true, owner: host-a, waiting: 0
}

func ExampleLocker_List() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	leases, err := lk.AcquireAll(ctx, []string{"account/7", "invoice/42", "invoice/43"}, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer leases.Release(ctx)

	locks, err := lk.List(ctx, "invoice/*")
	if err != nil {
		log.Fatal(err)
	}
	for _, status := range locks {
		fmt.Println(status.Name)
	}
	// Output:
	// invoice/42
	// invoice/43
}

// This example maintains a gauge of the leases that a Locker holds.
func ExampleObserver() {
	var held atomic.Int64
	options := &redlock.Options{Observer: func(e redlock.Event) {
		switch e.Kind {
		case redlock.EventAcquired:
			held.Add(1)
		case redlock.EventReleased, redlock.EventLost, redlock.EventMoved:
			held.Add(-1)
		}
	}}

	ctx := context.Background()
	lk, err := redlock.Open(ctx, []string{"redis://localhost:6379"}, options)
	if err != nil {
		log.Fatal(err)
	}
	defer lk.Close(ctx)

	err = lk.Do(ctx, "invoice/42", nil, func(context.Context, *redlock.Lease) error {
		fmt.Println("during Do:", held.Load()) // 1
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("afterwards:", held.Load()) // 0
}

func ExampleLocker_TryAcquire() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	first, err := lk.Acquire(ctx, "nightly", &redlock.AcquireOptions{Owner: "host-a", TTL: 5 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	_, err = lk.TryAcquire(ctx, "nightly", nil)
	fmt.Println("held by another:", errors.Is(err, redlock.ErrHeld))

	if err := first.Release(ctx); err != nil {
		log.Fatal(err)
	}
	second, err := lk.TryAcquire(ctx, "nightly", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer second.Release(ctx)
	fmt.Println("later token is larger:", second.Token() > first.Token())
	// Output:
	// held by another: true
	// later token is larger: true
}

// This example locks two accounts for a transfer, while another client may be making a transfer in the
// opposite direction. Each account has its own token.
func ExampleLocker_DoAll() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	transfer := func(ctx context.Context, leases *redlock.Leases) error {
		for _, account := range leases.Names() {
			if err := charge(ctx, account, leases.Token(account)); err != nil {
				return err
			}
			fmt.Println("booked:", account)
		}
		return nil
	}
	err := lk.DoAll(ctx, []string{"account/9", "account/7"}, nil, transfer)
	fmt.Println("error:", err)
	// Output:
	// booked: account/7
	// booked: account/9
	// error: <nil>
}

// The error says which lock of a set is held. To run work under the set, DoAll is simpler.
func ExampleLocker_AcquireAll() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	leases, err := lk.AcquireAll(ctx, []string{"account/9", "account/7"}, nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, name := range leases.Names() {
		fmt.Println("held:", name)
	}

	_, err = lk.AcquireAll(ctx, []string{"account/8", "account/9"}, &redlock.AcquireOptions{Wait: redlock.NoWait})
	var failed *redlock.LeasesError
	if errors.As(err, &failed) {
		fmt.Println("held by another:", failed.Failed[0].Name)
	}
	fmt.Println("error:", leases.Release(ctx))
	// Output:
	// held: account/7
	// held: account/9
	// held by another: account/9
	// error: <nil>
}

func ExampleLease_Handle() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	lease, err := lk.Acquire(ctx, "deploy", nil)
	if err != nil {
		log.Fatal(err)
	}
	handle, err := lease.Handle() // give it to another process
	if err != nil {
		log.Fatal(err)
	}
	resumed, err := lk.Resume(ctx, handle, nil)
	if err != nil {
		log.Fatal(err)
	}
	_, err = lk.Resume(ctx, handle, nil)
	fmt.Println("a handle works once:", errors.Is(err, redlock.ErrLost))
	fmt.Println("released:", resumed.Release(ctx) == nil)
	// Output:
	// a handle works once: true
	// released: true
}
