package backendtest

import (
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
)

// Network controls the connections between one client and all servers of the store. It starts without
// faults or delay. Package internal/testkit/faultproxy implements it for TCP.
type Network interface {
	// SetRoundTrip delays data that is sent from now on, so that a round trip takes d longer.
	SetRoundTrip(d time.Duration)
	// SetDown(true) resets all connections and refuses new ones until SetDown(false) is called.
	SetDown(down bool) error
	// SetSilent sets whether the network discards all data.
	SetSilent(silent bool)
}

// remote is a client with a network of its own.
type remote struct {
	Backend
	Network
	f *fixture
}

// dial connects a client whose network and Observer belong to the case. observer may be nil.
func (f *fixture) dial(observer func(backend.Event)) remote {
	f.Helper()
	if f.harness.Connect != nil {
		return f.adoptRemote(f.harness.Connect(f.T, redlock.Options{Observer: observer}))
	}
	f.need("Harness.Dial", f.harness.Dial != nil)
	return f.adoptRemote(f.harness.Dial(f.T, observer))
}

// adoptRemote is adopt for a client with its own network.
func (f *fixture) adoptRemote(b Backend, network Network) remote {
	f.Helper()
	r := remote{f.adopt(b), network, f}
	f.Cleanup(r.restore) // Close then need not wait for an outage
	return r
}

func (r remote) setDown(down bool) {
	r.f.Helper()
	if err := r.SetDown(down); err != nil {
		r.f.Fatalf("SetDown: %v", err)
	}
}

func (r remote) restore() {
	r.SetSilent(false)
	r.setDown(false)
}

// deadWaiter permanently disconnects the first waiter in the queue, as if its process had died.
func deadWaiter(f *fixture) {
	f.need("Harness.Entries", f.harness.Entries != nil)
	dead, living := f.dial(nil), f.client()
	h := f.must(living, f.try())
	ttl := f.lasting()
	if f.harness.DeadWaitersStay {
		ttl = f.steady()
	}
	f.wait(f.Context(), dead, f.request(ttl))
	f.eventually("the first waiter has a place", func() bool { return f.mustInspect(living).Waiting == 1 })
	next := f.wait(f.Context(), living, f.request(f.lasting()))
	f.eventually("the second waiter has a place", func() bool { return f.mustInspect(living).Waiting == 2 })
	dead.setDown(true)
	// A try that has already reached the server must be refused first. After the release it would be granted,
	// and the lock would have a dead holder instead of a dead waiter.
	time.Sleep(f.ifTimed(500*time.Millisecond, 2*time.Second))
	f.mustRelease(h)
	got := next.holder(f)
	f.wantOrder(h, got)
	f.wantUndisturbed(got, living)
}

// waiterOutlivesItsPlace stops a waiter and its connections until its place in the queue has expired. Its caller
// still wants the lock afterwards.
func waiterOutlivesItsPlace(f *fixture) {
	f.need("Harness.Entries", f.harness.Entries != nil)
	stopped, living := f.dial(nil), f.client()
	h := f.must(living, f.try())
	r := f.request(f.steady())
	queued, resume := make(chan struct{}), make(chan struct{})
	stop := sync.OnceFunc(func() {
		close(queued)
		select {
		case <-resume:
		case <-f.Context().Done():
		}
	})
	r.OnWait = func(w backend.Wait) {
		if w.Position == 0 {
			stop()
		}
	}
	w := f.wait(f.Context(), stopped, r)
	select {
	case <-queued:
	case <-time.After(eventuallyTimeout):
		f.Fatal("OnWait did not report that the waiter is first")
	}
	stopped.setDown(true)
	time.Sleep(r.TTL)
	f.eventually("the place has expired", func() bool { return f.mustInspect(living).Waiting == 0 })
	f.mustRelease(h)
	stopped.setDown(false)
	close(resume)
	got := w.holder(f)
	f.wantOrder(h, got)
	f.wantUndisturbed(got, living)
}
