package trial

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"
)

var errBug = errors.New("two holders")

// recorder is a test that records its failure.
type recorder struct {
	testing.TB
	failed bool
}

func (r *recorder) Fatalf(string, ...any) { r.Fatal() }

func (r *recorder) Fatal(...any) {
	r.failed = true
	runtime.Goexit()
}

func TestOnlyInconclusiveTriesAreRepeated(t *testing.T) {
	missed := Missed("the pause had ended")
	for name, tt := range map[string]struct {
		run     func(testing.TB, func() error)
		results []error // of all the tries that must be made
		fails   bool
	}{
		"two passes":                        {Run, []error{nil, nil}, false},
		"a bug in the first try":            {Run, []error{errBug}, true},
		"a bug in the second try":           {Run, []error{nil, errBug}, true},
		"a bug after a missed fault":        {Run, []error{missed, errBug}, true},
		"a missed fault between passes":     {Run, []error{nil, missed, nil, nil}, false},
		"an excuse for every second try":    {Run, slices.Repeat([]error{nil, missed}, maxInconclusive), true},
		"a wrapped excuse":                  {Run, []error{fmt.Errorf("node 1: %w", missed), nil, nil}, false},
		"two joined excuses":                {Run, []error{errors.Join(missed, missed), nil, nil}, false},
		"a bug that is joined to an excuse": {Run, []error{errors.Join(missed, errBug)}, true},
		"once, after a missed fault":        {Once, []error{missed, nil}, false},
		"once, with a bug":                  {Once, []error{errBug}, true},
	} {
		t.Run(name, func(t *testing.T) {
			r, tries, done := &recorder{TB: t}, 0, make(chan struct{})
			go func() {
				defer close(done)
				tt.run(r, func() error {
					if tries++; tries > len(tt.results) {
						return errors.New("one try too many")
					}
					return tt.results[tries-1]
				})
			}()
			<-done
			if tries != len(tt.results) || r.failed != tt.fails {
				t.Errorf("%d tries, failed: %v; want %d, %v", tries, r.failed, len(tt.results), tt.fails)
			}
		})
	}
}
