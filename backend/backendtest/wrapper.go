package backendtest

import (
	"example.com/redlock/backend"
	"example.com/redlock/semaphore"
)

// wrapped hides the optional interfaces, as a wrapper without Unwrap does, which must change no result.
func wrapped(f *fixture) {
	lk := f.locker(struct{ backend.Backend }{f.client()})
	f.wantErr("Ping", lk.Ping(f.Context()), nil)
	s, err := semaphore.New(lk, f.name, 2)
	if err != nil {
		f.Fatalf("semaphore.New: %v", err)
	}
	f.name += "#0"
	defer f.mustRelease(f.must(f.client(), f.try()))
	for _, want := range []error{nil, backend.ErrHeld} {
		_, err = s.TryAcquire(f.Context(), &semaphore.Options{TTL: f.lasting()})
		f.wantErr("TryAcquire of a semaphore", err, want)
	}
	f.wantErr("Close", lk.Close(f.Context()), nil)
}
