package backendtest

import (
	"context"
	"crypto/rand"
	"errors"
	"reflect"
	"sync"
	"testing"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/testaid"
)

// eventuallyTimeout is how long a case waits for something that must happen. A backend
// that works needs a fraction of it. Only a broken backend or a stalled
// machine uses it up.
const eventuallyTimeout = 15 * time.Second

// promptly is how soon a call must return after it was told to stop. It is much longer
// than any backend's round trip, and much shorter than the leases that block the call.
const promptly = 3 * time.Second

// fixture is what one case works with.
type fixture struct {
	*testing.T
	harness Harness
	limits  backend.Limits
	// timed says that no load can delay the case, because it runs in virtual time or on an idle machine.
	// Only then does it check the contract's upper bounds.
	timed bool
	// name is a lock name that no other case uses.
	name string
	// lacks is called with the missing feature when the case is skipped.
	lacks func(what string)

	mu   sync.Mutex // guards held
	held []*holder
}

func newFixture(t *testing.T, h Harness) *fixture {
	f := &fixture{T: t, harness: h, timed: testaid.IsNightly(), name: "backendtest/" + rand.Text(), lacks: func(string) {}}
	t.Cleanup(f.checkLost)
	return f
}

// need skips the case unless the store has the feature that it tests.
func (f *fixture) need(what string, has bool) {
	f.Helper()
	if !has {
		f.lacks(what)
		f.Skip("the store lacks " + what)
	}
}

// supported skips the case if err is ErrUnsupported, and fails it for any other error.
func (f *fixture) supported(what string, err error) {
	f.Helper()
	f.need(what, !errors.Is(err, lockerr.ErrUnsupported))
	if err != nil {
		f.Fatalf("%s: got error %v, want nil or ErrUnsupported", what, err)
	}
}

// client connects another client to the service.
func (f *fixture) client() Backend {
	f.Helper()
	return f.adopt(f.harness.Open(f.T))
}

// adopt wraps a new client so that its results are checked, and closes it when the case ends.
func (f *fixture) adopt(b Backend) Backend {
	f.Helper()
	if b == nil {
		f.Fatal("the Harness returned no client")
	}
	f.limits = b.Limits()
	f.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), eventuallyTimeout)
		defer cancel()
		if err := b.Close(ctx); err != nil && !errors.Is(err, lockerr.ErrClosed) {
			f.Errorf("Close: %v", err)
		}
	})
	return checked{b, f.T}
}

// ifTimed returns tight if the case is timed, and otherwise generous, which must allow for a stall of the machine.
func (f *fixture) ifTimed(tight, generous time.Duration) time.Duration {
	if f.timed {
		return tight
	}
	return generous
}

// slack returns how late something may be. On a machine that may be busy, it only has to happen eventually.
func (f *fixture) slack(d time.Duration) time.Duration { return f.ifTimed(d, eventuallyTimeout) }

// fleeting is a TTL that a case waits out.
func (f *fixture) fleeting() time.Duration {
	return f.within(f.ifTimed(500*time.Millisecond, 2*time.Second))
}

// steady is a TTL that leaves time to renew, and time to report a loss before the lease is over.
func (f *fixture) steady() time.Duration { return f.within(f.ifTimed(2*time.Second, 5*time.Second)) }

// lasting is a TTL that does not end during a case.
func (f *fixture) lasting() time.Duration { return f.within(time.Minute) }

func (f *fixture) within(ttl time.Duration) time.Duration {
	return min(max(ttl, f.limits.MinTTL), f.limits.MaxTTL)
}

// request asks for the fixture's name.
func (f *fixture) request(ttl time.Duration) contract.Request {
	return contract.Request{Name: f.name, TTL: ttl, MinValidity: ttl / 2, Owner: "backendtest"}
}

// try is request without a wait.
func (f *fixture) try() contract.Request {
	r := f.request(f.lasting())
	r.NoWait = true
	return r
}

// holder is a lease together with the errors that were passed to its Lost function.
type holder struct {
	contract.Lease
	mu   sync.Mutex // guards lost
	lost []error
}

func (h *holder) tell(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lost = append(h.lost, err)
}

// told returns the calls of Lost so far.
func (h *holder) told() []error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]error(nil), h.lost...)
}

// acquire runs b.Acquire and watches Lost.
func (f *fixture) acquire(ctx context.Context, b Backend, r contract.Request) (*holder, error) {
	return f.watch(r, func(r contract.Request) (contract.Lease, error) { return b.Acquire(ctx, r) })
}

func (f *fixture) watch(r contract.Request,
	call func(contract.Request) (contract.Lease, error)) (*holder, error) {
	h := &holder{}
	r.Lost = h.tell
	l, err := call(r)
	if err != nil {
		return nil, err
	}
	h.Lease = l
	f.mu.Lock()
	defer f.mu.Unlock()
	f.held = append(f.held, h)
	return h, nil
}

// must is like acquire, but fails the test if Acquire fails.
func (f *fixture) must(b Backend, r contract.Request) *holder {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), eventuallyTimeout)
	defer cancel()
	h, err := f.acquire(ctx, b, r)
	if err != nil {
		f.Fatalf("Acquire: %v", err)
	}
	return h
}

// mustRelease gives h back.
func (f *fixture) mustRelease(h *holder) {
	f.Helper()
	if err := h.Release(f.Context()); err != nil {
		f.Fatalf("Release: %v", err)
	}
}

// wantHeld checks that some client holds the lock.
func (f *fixture) wantHeld(b Backend) {
	f.Helper()
	h, err := f.acquire(f.Context(), b, f.try())
	f.wantErr("Acquire with NoWait of a held name", err, lockerr.ErrHeld)
	if h != nil {
		f.mustRelease(h)
	}
}

// wantUndisturbed demands that h still keeps b out and knows of no loss. Then it releases h.
func (f *fixture) wantUndisturbed(h *holder, b Backend) {
	f.Helper()
	f.wantHeld(b)
	f.wantQuiet(h)
	f.mustRelease(h)
}

// wantOrder demands that the later holder has the larger token.
func (f *fixture) wantOrder(earlier, later *holder) {
	f.Helper()
	if later.Token() <= earlier.Token() {
		f.Errorf("token %d came after %d", later.Token(), earlier.Token())
	}
}

// mustExtend extends h. It retries after ErrNoQuorum, because the lease is still
// held then, and the next try may extend it.
func (f *fixture) mustExtend(what string, h *holder) {
	f.Helper()
	f.eventually(what+" succeeds", func() bool {
		err := h.Extend(f.Context())
		if err != nil && !errors.Is(err, lockerr.ErrNoQuorum) {
			f.Fatalf("%s: got error %v, want nil or ErrNoQuorum", what, err)
		}
		return err == nil
	})
}

// wantErr demands that err is want.
func (f *fixture) wantErr(what string, err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Errorf("%s: got error %v, want %v", what, err, want)
	}
}

// wantLost waits until h was told of its loss.
func (f *fixture) wantLost(h *holder) {
	f.Helper()
	f.eventually("Lost is called", func() bool { return len(h.told()) > 0 })
}

// wantQuiet demands that h was not told of any loss.
func (f *fixture) wantQuiet(h *holder) {
	f.Helper()
	if told := h.told(); len(told) > 0 {
		f.Errorf("Lost was called: %v", told)
	}
}

// checkLost runs after the clients are closed, so that all calls of Lost
// have been made.
func (f *fixture) checkLost() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, h := range f.held {
		told := h.told()
		if len(told) > 1 {
			f.Errorf("Lost was called %d times for one lease: %v", len(told), told)
		}
		for _, err := range told {
			if !errors.Is(err, lockerr.ErrLost) {
				f.Errorf("Lost was told %v, want an ErrLost", err)
			}
		}
	}
}

// eventually waits for cond.
func (f *fixture) eventually(what string, cond func() bool) {
	f.Helper()
	for begin := time.Now(); !cond(); {
		waited := time.Since(begin)
		if waited > eventuallyTimeout {
			f.Fatalf("not within %v: %s", eventuallyTimeout, what)
		}
		time.Sleep(5*time.Millisecond + waited/16)
	}
}

// checked verifies that Acquire and Resume return either a lease or an error,
// never both or neither.
type checked struct {
	Backend
	t *testing.T
}

func (c checked) Acquire(ctx context.Context, r contract.Request) (contract.Lease, error) {
	l, err := c.Backend.Acquire(ctx, r)
	return c.check("Acquire", l, err)
}

func (c checked) Resume(ctx context.Context, handle string, r contract.Request) (contract.Lease, error) {
	l, err := c.Backend.Resume(ctx, handle, r)
	return c.check("Resume", l, err)
}

func (c checked) check(call string, l contract.Lease, err error) (contract.Lease, error) {
	if l != nil {
		// A nil pointer in an interface looks like a lease until it is used.
		if v := reflect.ValueOf(l); v.Kind() == reflect.Pointer && v.IsNil() {
			c.t.Errorf("%s returned a nil %T that is not a nil Lease", call, l)
			l = nil
		}
	}
	switch {
	case l == nil && err == nil:
		c.t.Errorf("%s returned neither a lease nor an error", call)
		return nil, errors.New("neither a lease nor an error")
	case l != nil && err != nil:
		c.t.Errorf("%s returned a lease and the error %v", call, err)
	}
	return l, err
}
