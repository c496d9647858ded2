package backendtest

import (
	"bytes"
	"runtime"
	"slices"
	"sync"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
)

// goroutine returns a string that identifies the calling goroutine.
func goroutine() string {
	stack := make([]byte, 64)
	header, _, _ := bytes.Cut(stack[:runtime.Stack(stack, false)], []byte("["))
	return string(header)
}

// eventRecorder is an Observer that notes the events of one name, by the goroutine that they come from.
type eventRecorder struct {
	name, caller string
	// stuck blocks the events that come from other goroutines, until it is closed.
	stuck chan struct{}

	mu            sync.Mutex // guards what follows
	inCall, apart []backend.EventKind
	// latest has the last event of each kind, including events that concern no lock.
	latest map[backend.EventKind]backend.Event
}

func (w *eventRecorder) observe(e backend.Event) {
	kinds := &w.inCall
	if goroutine() != w.caller {
		kinds = &w.apart
		<-w.stuck
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.latest[e.Kind] = e
	if e.Name == w.name && e.Kind != backend.EventExtendFailed { // a loaded machine may cause those
		*kinds = append(*kinds, e.Kind)
	}
}

// heard returns the events so far. Repeats count once.
func (w *eventRecorder) heard() (inCall, apart []backend.EventKind) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Compact(slices.Clone(w.inCall)), slices.Compact(slices.Clone(w.apart))
}

// last returns the last event of a kind, or the zero Event.
func (w *eventRecorder) last(kind backend.EventKind) backend.Event {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.latest[kind]
}

// observerPromise demands what redlock.Observer promises. The events of a call come from its
// goroutine. The others come in order from elsewhere, and hold up no lease if the Observer blocks.
// Each wait and each lease has a beginning and an end.
func observerPromise(f *fixture) {
	w := &eventRecorder{name: f.name, caller: goroutine(), stuck: make(chan struct{}), latest: map[backend.EventKind]backend.Event{}}
	unstick := sync.OnceFunc(func() { close(w.stuck) })
	defer unstick()
	b := f.dial(w.observe)
	wantLast := func(want ...backend.EventKind) {
		f.Helper()
		if got, _ := w.heard(); !slices.Equal(got[max(len(got)-len(want), 0):], want) {
			f.Fatalf("the goroutine of the calls has told of %q, want %q at the end", got, want)
		}
	}
	h := f.must(b, f.try())
	wantLast(backend.EventAcquired)
	f.wantHeld(b)
	f.mustExtend("Extend while the Observer blocks", h)
	f.mustRelease(h)
	wantLast(backend.EventAcquired, backend.EventAcquiring, backend.EventAttemptLost, backend.EventAcquireFailed, backend.EventReleased)
	f.wantErr("EventAcquireFailed", w.last(backend.EventAcquireFailed).Err, lockerr.ErrHeld)
	if e := w.last(backend.EventReleased); e.Held <= 0 || e.Loss != "" {
		f.Errorf("the event of a release is %+v, want a time held and no loss", e)
	}

	r := f.request(f.steady())
	r.NoRenew = true
	f.wantLost(f.must(b, r))
	unstick()
	want := []backend.EventKind{backend.EventExtended, backend.EventLost}
	f.eventually("the Observer hears of the extension and then of the loss", func() bool {
		_, got := w.heard()
		return slices.Equal(got, want)
	})
	if e := w.last(backend.EventLost); e.Held <= 0 || e.Loss != backend.LossNotRenewed {
		f.Errorf("the event of a lease with NoRenew is %+v, want a time held and the loss %q", e, backend.LossNotRenewed)
	}
	if w.last(backend.EventNodeVoting).Node == "" {
		f.Error("leases were granted, but the Observer has heard of no node that votes")
	}
}
