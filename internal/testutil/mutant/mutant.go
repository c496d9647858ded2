// Package mutant plants mistakes into the library and demands that tests catch them:
// a test that cannot fail proves nothing.
//
// Compiling takes far longer than catching, so the mutants of a suite share one test binary.
// It has each changed function in all its forms, and an environment variable chooses among them.
// A mutant that changes more than the bodies of functions gets a binary of its own, which costs
// some ten seconds. So does one that changes a generic function, or a function with recover.
package mutant

import (
	"fmt"
	"path/filepath"
	"strings"
)

// Mutant is a mistake planted into the library, from testdata/mutants:
//
//	# why it is one
//	run TestSim
//	file internal/redis/client/round.go
//	--- old
//	text that is there exactly once
//	--- new
//	text in its place
//
// run names the test that must fail. It takes no flags, because a mutant that only other seeds catch
// would pass the tests as CI runs them. A line "in redisnode" names the test's folder, if that is not
// the suite's. More texts may follow, and another file with its own, after a line "--- file" with its path.
type Mutant struct {
	Test  string
	Dir   string
	edits []edit
}

type edit struct{ file, old, new string }

// Parse reads a mutant.
func Parse(text string) (Mutant, error) {
	var m Mutant
	var file string
	head, rest, _ := strings.Cut(text, "--- old\n")
	for line := range strings.Lines(head) {
		switch words := strings.Fields(line); {
		case len(words) == 2 && words[0] == "file":
			file = words[1]
		case len(words) == 2 && words[0] == "in":
			m.Dir = words[1]
		case len(words) == 2 && words[0] == "run":
			m.Test = words[1]
		case len(words) > 2 && words[0] == "run":
			return m, fmt.Errorf("run takes only the name of a test, not %q", words[2:])
		}
	}
	for part := range strings.SplitSeq(rest, "--- old\n") {
		part, next, _ := strings.Cut(part, "--- file ")
		before, after, ok := strings.Cut(part, "--- new\n")
		if !ok {
			return m, fmt.Errorf("an old text without a new one")
		}
		m.edits = append(m.edits, edit{file, strings.TrimSuffix(before, "\n"), strings.TrimSuffix(after, "\n")})
		if next != "" {
			file = strings.TrimSpace(next)
		}
	}
	if m.edits[0].file == "" || m.Test == "" {
		return m, fmt.Errorf("lacks file or run")
	}
	return m, nil
}

// Apply plants the mistake into the files that it is about, which read returns.
// Each old text must be there once, or the mutant no longer fits the code.
func (m Mutant) Apply(read func(file string) (string, error)) (planted map[string]string, err error) {
	planted = map[string]string{}
	for _, e := range m.edits {
		source, ok := planted[e.file]
		if !ok {
			source, err = read(e.file)
			if err != nil {
				return nil, err
			}
		}
		if n := strings.Count(source, e.old); n != 1 {
			return nil, fmt.Errorf("%s has %d times, instead of once:\n%s", e.file, n, e.old)
		}
		planted[e.file] = strings.Replace(source, e.old, e.new, 1)
	}
	return planted, nil
}

// pattern matches the test, or the test and its subtest, and no other.
func (m Mutant) pattern() string {
	test, sub, ok := strings.Cut(m.Test, "/")
	if !ok {
		return "^" + test + "$"
	}
	return "^" + test + "$/^" + sub + "$"
}

// folder returns where the test is, seen from the suite's package.
func (m Mutant) folder(root string) string {
	if m.Dir == "" {
		return "."
	}
	return filepath.Join(root, m.Dir)
}
