package tidy

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// requirement is why the root module depends on another one: whoever imports
// the library gets all of these into their build list.
type requirement struct {
	reason string
	// testOnly modules are imported by tests alone.
	testOnly bool
}

var requirements = map[string]requirement{
	"golang.org/x/sys":                  {reason: "clocks that go on while the machine is suspended"},
	"github.com/anishathalye/porcupine": {reason: "a second opinion on whether a history is that of a lock", testOnly: true},
	"go.uber.org/goleak":                {reason: "goroutines that tests leave behind", testOnly: true},
}

type goMod struct {
	Require []struct {
		Path     string
		Indirect bool
	}
}

func TestRootModuleRequirements(t *testing.T) {
	cmd := exec.Command("go", "mod", "edit", "-json")
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go mod edit: %v", err)
	}
	var mod goMod
	if err := json.Unmarshal(out, &mod); err != nil {
		t.Fatal(err)
	}
	report(t, unexpectedRequirements(mod))
	nested := nestedModules(t)
	report(t, testOnlyImports(files(t, func(f *file) bool {
		inNested := slices.ContainsFunc(nested, func(dir string) bool { return strings.HasPrefix(f.path, dir+"/") })
		return f.ast != nil && !f.isTest() && !inNested
	})))
}

func unexpectedRequirements(mod goMod) (violations []string) {
	unused := make(map[string]bool)
	for path := range requirements {
		unused[path] = true
	}
	for _, r := range mod.Require {
		if _, ok := requirements[r.Path]; !ok {
			violations = append(violations, "go.mod requires "+r.Path+", which no reason is given for")
		}
		delete(unused, r.Path)
	}
	for path := range unused {
		violations = append(violations, "go.mod does not require "+path+" any more: strike its reason")
	}
	return violations
}

// testOnlyImports finds code that users run and that imports what is there
// for tests.
func testOnlyImports(list []*file) (violations []string) {
	for _, f := range list {
		for _, p := range f.imports() {
			for module, r := range requirements {
				if r.testOnly && matches(module+"/...", p) {
					violations = append(violations, f.path+": only tests may import "+p)
				}
			}
		}
	}
	return violations
}

// nestedModules returns the folders of all modules but the root. None lies deeper than internal/tools/release.
func nestedModules(t *testing.T) (dirs []string) {
	t.Helper()
	for _, pattern := range []string{"*/go.mod", "*/*/go.mod", "*/*/*/go.mod"} {
		mods, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, mod := range mods {
			if !strings.HasPrefix(mod, "bin/") && !strings.Contains(mod, "/testdata/") {
				dirs = append(dirs, path.Dir(mod))
			}
		}
	}
	return dirs
}

func TestDependabotKnowsEveryModule(t *testing.T) {
	config := readText(t, ".github/dependabot.yml")
	for _, dir := range nestedModules(t) {
		if !strings.Contains(config, "- /"+dir+"\n") {
			t.Errorf(".github/dependabot.yml does not say whether to update /%s", dir)
		}
	}
}

// Client 3.7 would replace the embedded 3.6 server of an application. make suite NAME=oldest tests what is required here.
func TestEtcdModuleRequiresClient36(t *testing.T) {
	if !strings.Contains(readText(t, "etcd/go.mod"), "go.etcd.io/etcd/client/v3 v3.6.") {
		t.Error("etcd/go.mod must require etcd's client 3.6 for as long as that is maintained")
	}
}

func TestUnexpectedRequirementIsFound(t *testing.T) {
	var mod goMod
	text := `{"Require": [{"Path": "golang.org/x/sys"},
		{"Path": "github.com/anishathalye/porcupine"},
		{"Path": "github.com/a/b", "Indirect": true}]}`
	if err := json.Unmarshal([]byte(text), &mod); err != nil {
		t.Fatal(err)
	}
	wantViolations(t, unexpectedRequirements(mod), "github.com/a/b", "go.uber.org/goleak any more")
	wantViolations(t, testOnlyImports([]*file{
		parse(t, "a.go", "package a\nimport \"go.uber.org/goleak\"\n"),
		parse(t, "b.go", "package a\nimport \"golang.org/x/sys/unix\"\n"),
	}), "a.go: only tests")
}
