// Command billing charges a customer's unpaid invoices under a lock, so that two workers do not
// charge them at the same time. Its tests show how to test such code with package locktest:
//
//	go test -race ./examples/billing
package main

import (
	"context"
	"fmt"
	"log"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

// locker is the part of *redlock.Locker that this program uses.
type locker interface {
	Acquire(ctx context.Context, name string, o *redlock.AcquireOptions) (*redlock.Lease, error)
}

// account stands for a customer's rows in a database. The customer's lock guards unpaid.
type account struct {
	customer string
	unpaid   []string
}

// biller is one worker.
type biller struct {
	locks locker
	// charge calls the payment provider. A lock can be lost during the call, so a real program also
	// passes the invoice as an idempotency key.
	charge func(ctx context.Context, invoice string) error
}

// bill charges the unpaid invoices. If it loses the lock, it leaves the rest to the next worker.
func (b biller) bill(ctx context.Context, a *account) error {
	lease, err := b.locks.Acquire(ctx, "customer/"+a.customer, nil)
	if err != nil {
		return err
	}
	return lease.Do(ctx, func(ctx context.Context, _ *redlock.Lease) error {
		for ctx.Err() == nil && len(a.unpaid) > 0 {
			if err := b.charge(ctx, a.unpaid[0]); err != nil {
				return err
			}
			a.unpaid = a.unpaid[1:]
		}
		return context.Cause(ctx)
	})
}

func main() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	b := biller{locks: lk, charge: func(_ context.Context, invoice string) error {
		fmt.Println("charged", invoice)
		return nil
	}}
	if err := b.bill(ctx, &account{customer: "acme", unpaid: []string{"May", "June"}}); err != nil {
		log.Fatal(err)
	}
}
