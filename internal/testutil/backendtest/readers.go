package backendtest

import (
	"errors"
	"fmt"
	"slices"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// readersAreNamed checks Status.ReaderOwners.
func readersAreNamed(f *fixture, a, b Backend) {
	request := func(owner string) contract.Request {
		r := f.request(f.lasting())
		r.Mode = backend.Shared
		r.Owner = owner
		return r
	}
	owners := []string{`zoë, "the first"`}
	readers := []*holder{f.must(a, request(owners[0]))}
	for i := range contract.MaxReaderOwners {
		owner := fmt.Sprint(i, " of a crowd")
		owners = append(owners, owner)
		readers = append(readers, f.must(a, request(owner)))
	}
	f.mustExtend("Extend of a reader", readers[0])
	f.wantReaders(b, owners)

	for _, reader := range readers[1:] {
		f.mustRelease(reader)
	}
	f.wantReaders(b, owners[:1])

	last := readers[0]
	if handle, err := last.Handle(); !errors.Is(err, lockerr.ErrUnsupported) {
		f.supported("handles", err)
		last, err = f.watch(request("resumed"), func(r contract.Request) (contract.Lease, error) { return b.Resume(f.Context(), handle, r) })
		f.supported("handles", err)
		f.wantReaders(a, []string{"resumed"})
	}

	writer := f.wait(f.Context(), f.client(), f.request(f.lasting()))
	f.mustRelease(last)
	written := writer.holder(f)
	queued := f.wait(f.Context(), a, request("queued"))
	if s := f.mustInspect(b); len(s.ReaderOwners) > 0 {
		f.Errorf("Inspect of an exclusive lease: %+v", s)
	}
	f.mustRelease(written)
	last = queued.holder(f)
	f.wantReaders(b, []string{"queued"})
	f.mustRelease(last)
}

// wantReaders waits until Inspect and List show these readers, the oldest first.
func (f *fixture) wantReaders(b Backend, owners []string) {
	f.Helper()
	named := owners[:min(len(owners), contract.MaxReaderOwners)]
	shows := func(s backend.Status) bool {
		hasOwner := s.Owner != "" || slices.ContainsFunc(s.Votes, func(v backend.Vote) bool { return v.Owner != "" })
		return s.Readers == len(owners) && slices.Equal(s.ReaderOwners, named) && !hasOwner
	}
	f.eventually(fmt.Sprintf("Inspect and List name the readers %q", named), func() bool {
		listed, err := b.List(f.Context(), f.name)
		return err == nil && len(listed) == 1 && shows(listed[0]) && shows(f.mustInspect(b))
	})
}
