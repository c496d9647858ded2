package mutant

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"
)

// TestAllMutantsApply finds the mutants that a rename has left behind. Unlike make
// mutants, it compiles nothing.
func TestAllMutantsApply(t *testing.T) {
	repository := os.DirFS("../../..")
	found := 0
	err := fs.WalkDir(repository, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && (file == "bin" || file == ".git") {
			return fs.SkipDir
		}
		if suite, _, ok := strings.Cut(file, "/testdata/mutants/"); ok && path.Ext(file) == ".txt" {
			found++
			if err := checkApplies(repository, suite, file); err != nil {
				t.Errorf("the mutant %s does not apply: %v", file, err)
			}
		}
		return nil
	})
	if err != nil || found == 0 {
		t.Fatalf("found %d mutants: %v", found, err)
	}
	t.Logf("%d mutants", found)
}

// checkApplies demands that the code has the old texts of a mutant, and that its test exists.
func checkApplies(repository fs.FS, suite, file string) error {
	read := func(file string) (string, error) {
		text, err := fs.ReadFile(repository, file)
		return string(text), err
	}
	text, err := read(file)
	if err != nil {
		return err
	}
	m, err := Parse(text)
	if err != nil {
		return err
	}
	if _, err := m.Apply(read); err != nil {
		return err
	}
	folder := cmp.Or(m.Dir, suite)
	test, _, _ := strings.Cut(m.Test, "/")
	sources, err := fs.Glob(repository, path.Join(folder, "*_test.go"))
	if err != nil {
		return err
	}
	for _, source := range sources {
		if text, err := read(source); err != nil || strings.Contains(text, "\nfunc "+test+"(") {
			return err
		}
	}
	return fmt.Errorf("%s has no %s", folder, test)
}
