//go:build linux

package compat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/fixture"
)

// builds has a func() error for each path in workDir, which creates that path once.
var builds sync.Map

// built returns the path of name in workDir. The first caller creates it, and the others wait.
func built(t *testing.T, name string, create func(path string) error) string {
	t.Helper()
	path := filepath.Join(workDir, name)
	once, _ := builds.LoadOrStore(path, sync.OnceValue(func() error { return create(path) }))
	fixture.Must(t, once.(func() error)())
	return path
}

// today returns today's command.
func today(t *testing.T) cliproc.Client {
	t.Helper()
	return buildToday(t, root+"/cmd/redlock")
}

// buildToday builds the program in a folder with today's packages.
func buildToday(t *testing.T, folder string) cliproc.Client {
	t.Helper()
	return cliproc.Client{Path: built(t, filepath.Base(folder), func(path string) error { return cliproc.Build(folder, path) })}
}

// build builds the main.go in a folder with the released packages.
func (r release) build(t *testing.T, folder string) cliproc.Client {
	t.Helper()
	r.command(t) // other tests need it anyway, and it leaves the packages in the build cache
	source, name := r.source(t), filepath.Base(folder)
	// internal/tools/rename changes the program's imports, but not the released source.
	program := strings.ReplaceAll(readText(t, folder+"/main.go"), modulePath(t, root), modulePath(t, source))
	return cliproc.Client{Path: built(t, r.name+"-released-"+name, func(path string) error {
		dir := source + "/test/" + name // that module has the stores and the database driver
		if err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(dir+"/main.go", []byte(program), 0o644)); err != nil {
			return err
		}
		return cliproc.Build(dir, path, "-trimpath")
	})}
}

// command returns the released command. With -trimpath, Go finds it in the build cache although its folder differs in each run.
func (r release) command(t *testing.T) cliproc.Client {
	t.Helper()
	source := r.source(t)
	return cliproc.Client{Path: built(t, r.name+"-redlock", func(path string) error {
		return cliproc.Build(source+"/cmd/redlock", path, "-trimpath")
	})}
}

// source returns a folder with the released source. A shallow clone or a source archive does not
// have the commit, so the test is skipped there. In CI it fails instead.
func (r release) source(t *testing.T) string {
	t.Helper()
	commit := readLines(t, r.path("commit"))[0]
	if _, err := output(root, "git", "cat-file", "-e", commit+"^{commit}"); err != nil {
		reason := fmt.Sprintf("this test needs the released commit %s: use a full clone, or run git fetch --unshallow\n%v", r.name, err)
		need.Skip(t, reason)
	}
	return built(t, r.name, func(dir string) error {
		if _, err := output(root, "git", "archive", "--prefix", r.name+"/", "-o", dir+".tar", commit); err != nil {
			return err
		}
		_, err := output(workDir, "tar", "-xf", dir+".tar")
		return err
	})
}

func modulePath(t *testing.T, dir string) string {
	t.Helper()
	out, err := output(dir, "go", "list", "-find", "-f", "{{.ImportPath}}", ".")
	fixture.Must(t, err)
	return strings.TrimSpace(out)
}
