package mutant

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/testaid"
)

// Suite is the mutants of a package, in its testdata/mutants.
type Suite struct {
	// Root is the module, seen from the package.
	Root string
	// Caught matches what a test says that has caught a mutant.
	Caught *regexp.Regexp
}

// Run demands of each mutant that its test catches it.
func (s Suite) Run(t *testing.T) {
	testaid.OptIn(t, "make mutants")
	paths, err := filepath.Glob("testdata/mutants/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no mutants: %v", err)
	}
	builder := newBuilder(s.Root, t.TempDir())
	for _, path := range paths {
		name := strings.TrimSuffix(filepath.Base(path), ".txt")
		t.Run(name, func(t *testing.T) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			m, err := Parse(string(text))
			if err != nil {
				t.Fatal(err)
			}
			build, err := builder.add(name, m)
			if err != nil {
				t.Fatal(err)
			}
			// Parallel returns when all mutants have been added.
			t.Parallel()
			caught, err := s.catch(name, m, build)
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("killed by %s: %s", m.Test, caught)
		})
	}
}

// catch runs the test of a mutant, and returns the words with which it has caught the mutant.
func (s Suite) catch(name string, m Mutant, build buildFunc) (string, error) {
	binary, err := build()
	if err != nil {
		return "", err
	}
	cmd := exec.Command(binary, "-test.failfast", "-test.timeout=4m", "-test.run="+m.pattern())
	cmd.Dir = m.folder(s.Root)
	cmd.Env = append(cmd.Environ(), chosenEnv+"="+name)
	out, err := cmd.CombinedOutput()
	if err == nil {
		return "", fmt.Errorf("not caught by %s", m.Test)
	}
	caught := s.Caught.Find(out)
	if caught == nil {
		return "", fmt.Errorf("%s failed, but not because it caught the mutant: %w\n%s", m.Test, err, out)
	}
	return string(caught), nil
}
