package mutant

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
)

// buildFunc returns the path of a test binary, which it compiles if that has not been done.
type buildFunc func() (binary string, err error)

// builder makes the test binaries of a suite. It has no lock: one goroutine adds all mutants
// before the first is built. After that it is only read.
type builder struct {
	root    string
	scratch string
	schema  schema
	shared  map[string]buildFunc // the schema's binaries, by the folder of their tests
}

// newBuilder returns a builder for the module in root. It writes only into the folder scratch.
func newBuilder(root, scratch string) *builder {
	return &builder{root: root, scratch: scratch, schema: schema{}, shared: map[string]buildFunc{}}
}

// add plants a mutant, and returns how to get a binary that has it.
func (b *builder) add(name string, m Mutant) (buildFunc, error) {
	original := map[string]string{}
	planted, err := m.Apply(func(file string) (string, error) {
		source, err := os.ReadFile(filepath.Join(b.root, file))
		original[file] = string(source)
		return string(source), err
	})
	if err != nil {
		return nil, err
	}
	folder := m.folder(b.root)
	if !b.schema.add(name, original, planted) {
		return func() (string, error) { return b.compile(folder, planted) }, nil
	}
	if b.shared[folder] == nil {
		b.shared[folder] = sync.OnceValues(func() (string, error) { return b.compile(folder, b.schema.sources()) })
	}
	return b.shared[folder], nil
}

// compile builds the tests in folder, with sources in place of the module's files of those names.
func (b *builder) compile(folder string, sources map[string]string) (binary string, err error) {
	dir, err := os.MkdirTemp(b.scratch, "")
	if err != nil {
		return "", err
	}
	overlay, err := b.writeOverlay(dir, sources)
	if err != nil {
		return "", err
	}
	// Windows needs the suffix, and other systems do not mind it.
	binary = filepath.Join(dir, "test.exe")
	cmd := exec.Command("go", "test", "-c", "-o", binary, "-vet=off", "-ldflags=-s -w", "-overlay="+overlay)
	cmd.Dir = folder
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("the tests do not compile: %w\n%s", err, out)
	}
	return binary, nil
}

// writeOverlay writes sources into dir, and returns the file that go takes as its -overlay.
func (b *builder) writeOverlay(dir string, sources map[string]string) (path string, err error) {
	replaced := map[string]string{}
	for file, source := range sources {
		original, err := filepath.Abs(filepath.Join(b.root, file))
		if err != nil {
			return "", err
		}
		replacement := filepath.Join(dir, strconv.Itoa(len(replaced))+"_"+filepath.Base(file))
		if err := os.WriteFile(replacement, []byte(source), 0o600); err != nil {
			return "", err
		}
		replaced[original] = replacement
	}
	overlay, err := json.Marshal(struct{ Replace map[string]string }{replaced})
	if err != nil {
		return "", err
	}
	path = filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, overlay, 0o600)
}
