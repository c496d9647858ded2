package oneline

import (
	"errors"
	"io"
	"testing"
)

func TestJoin(t *testing.T) {
	if err := Join(nil, nil); err != nil {
		t.Errorf("of nothing: %v", err)
	}
	body := errors.Join(io.EOF, io.ErrClosedPipe)
	for want, errs := range map[string][]error{
		"EOF": {nil, io.EOF},
		"EOF; io: read/write on closed pipe; redlock: lost": {body, errors.New("redlock: lost")},
		"redlock: a; b": {errors.New("redlock: a"), errors.New("redlock: b")},
	} {
		err := Join(errs...)
		// A user may compare errors, or count them in a map: what cannot be compared panics.
		if seen := map[error]bool{err: true}; !seen[err] || seen[Join(errs...)] {
			t.Errorf("%q is not itself, or another one is", err)
		}
		if err.Error() != want {
			t.Errorf("%q, want %q", err, want)
		}
		for _, e := range errs {
			if e != nil && !errors.Is(err, e) {
				t.Errorf("%v is not found in %v", e, err)
			}
		}
	}
}
