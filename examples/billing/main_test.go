package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

// The tests run in parallel, so goleak checks once, after all of them.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newAccount() *account {
	return &account{customer: "acme", unpaid: []string{"May", "June", "July"}}
}

// provider is a fake payment provider.
type provider struct{ charged []string }

func (p *provider) charge(_ context.Context, invoice string) error {
	p.charged = append(p.charged, invoice)
	return nil
}

func (p *provider) wantCharged(t *testing.T, want ...string) {
	t.Helper()
	if !slices.Equal(p.charged, want) {
		t.Errorf("charged %q, want %q", p.charged, want)
	}
}

func TestCompetingWorkersChargeEachInvoiceOnce(t *testing.T) {
	t.Parallel()
	_, service := locktest.New(t, 3, nil)
	a, p := newAccount(), &provider{}
	var wg sync.WaitGroup
	for range 4 {
		b := biller{locks: service.Open(t, nil), charge: p.charge} // each Locker stands for a host
		wg.Go(func() {
			if err := b.bill(t.Context(), a); err != nil {
				t.Errorf("bill: %v", err)
			}
		})
	}
	wg.Wait()
	p.wantCharged(t, "May", "June", "July")
}

func TestAnotherWorkerFinishesAfterALoss(t *testing.T) {
	t.Parallel()
	lk, service := locktest.New(t, 3, nil)
	a, p := newAccount(), &provider{}
	first := biller{locks: lk, charge: func(ctx context.Context, invoice string) error {
		service.Lose(t, "customer/acme")
		return p.charge(ctx, invoice)
	}}
	if err := first.bill(t.Context(), a); !errors.Is(err, redlock.ErrLost) {
		t.Errorf("the first worker got %v, want ErrLost", err)
	}
	p.wantCharged(t, "May")

	second := biller{locks: service.Open(t, nil), charge: p.charge}
	if err := second.bill(t.Context(), a); err != nil {
		t.Errorf("the second worker got %v, want nil", err)
	}
	p.wantCharged(t, "May", "June", "July")
}

// mockLocker grants its lease to every caller.
type mockLocker struct{ lease *redlock.Lease }

func (m mockLocker) Acquire(context.Context, string, *redlock.AcquireOptions) (*redlock.Lease, error) {
	return m.lease, nil
}

func TestDeclinedCardReleasesTheLock(t *testing.T) {
	t.Parallel()
	lease, _ := locktest.NewLease(t, "customer/acme")
	declined := errors.New("card declined")
	b := biller{locks: mockLocker{lease}, charge: func(context.Context, string) error { return declined }}
	if err := b.bill(t.Context(), newAccount()); !errors.Is(err, declined) {
		t.Errorf("bill returned %v, want %v", err, declined)
	}
	if cause := context.Cause(lease.Context()); !errors.Is(cause, redlock.ErrReleased) {
		t.Errorf("the lease ended with %v, want ErrReleased", cause)
	}
}

func TestNothingIsChargedUnderALostLease(t *testing.T) {
	t.Parallel()
	lease, service := locktest.NewLease(t, "customer/acme")
	service.Lose(t, "customer/acme")
	p := &provider{}
	b := biller{locks: mockLocker{lease}, charge: p.charge}
	if err := b.bill(t.Context(), newAccount()); !errors.Is(err, redlock.ErrLost) {
		t.Errorf("bill returned %v, want ErrLost", err)
	}
	p.wantCharged(t)
}
