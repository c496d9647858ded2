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
	return cliproc.Client{Path: built(t, "redlock", func(path string) error { return cliproc.Build(root+"/cmd/redlock", path) })}
}

// program returns the recorded program of a release, built with today's packages.
func (r release) program(t *testing.T) cliproc.Client {
	t.Helper()
	return cliproc.Client{Path: built(t, r.name+"-program", func(path string) error { return cliproc.Build(r.path("program"), path) })}
}

// gate returns the recorded program that uses sqlgate, built with today's packages.
func (r release) gate(t *testing.T) cliproc.Client {
	t.Helper()
	return cliproc.Client{Path: built(t, r.name+"-gate", func(path string) error { return cliproc.Build(r.inherited("gate"), path) })}
}

// releasedGate returns the same program, built with the released packages.
func (r release) releasedGate(t *testing.T) cliproc.Client {
	t.Helper()
	return r.buildWithReleased(t, r.inherited("gate"))
}

const contenderDir = "testdata/contender"

// contender returns the program that keeps locks under load, built with today's packages.
func contender(t *testing.T) cliproc.Client {
	t.Helper()
	return cliproc.Client{Path: built(t, "contender", func(path string) error { return cliproc.Build(contenderDir, path) })}
}

// releasedContender returns the same program, built with the released packages.
func (r release) releasedContender(t *testing.T) cliproc.Client {
	t.Helper()
	return r.buildWithReleased(t, contenderDir)
}

// buildWithReleased builds the main.go in a folder with the released packages.
func (r release) buildWithReleased(t *testing.T, folder string) cliproc.Client {
	t.Helper()
	r.command(t) // other tests need it anyway, and it leaves the packages in the build cache
	source, name := r.source(t), filepath.Base(folder)
	// internal/tools/rename changes the program's imports, but not the released source.
	program := strings.ReplaceAll(readText(t, folder+"/main.go"), modulePath(t, root), modulePath(t, source))
	return cliproc.Client{Path: built(t, r.name+"-released-"+name, func(path string) error {
		dir := source + "/test/" + name // that module has the database driver
		if err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(dir+"/main.go", []byte(program), 0o644)); err != nil {
			return err
		}
		return cliproc.Build(dir, path, r.buildFlags()...)
	})}
}

// unshared are the large parts of an earlier release that today's build does not have in the same version.
var unshared = []string{
	"work", "github.com/alicebob/...", "github.com/jackc/pgx/...", "github.com/redis/...", "github.com/yuin/...", "go.etcd.io/...",
	"go.uber.org/zap/...", "go.yaml.in/...", "golang.org/x/net/...", "golang.org/x/text/...", "google.golang.org/grpc/...",
}

// buildFlags returns the flags for the released source. With -trimpath, Go finds it in the build cache although its
// folder differs in each run. What is unshared is compiled without optimisation, which is faster. The latest release
// is exempt, because it has today's dependencies and many of today's packages.
func (r release) buildFlags() []string {
	flags := []string{"-trimpath"}
	if !r.isNewest() {
		for _, pattern := range unshared {
			flags = append(flags, "-gcflags="+pattern+"=-N -l -dwarf=false")
		}
	}
	return flags
}

// command returns the released command.
func (r release) command(t *testing.T) cliproc.Client {
	t.Helper()
	source := r.source(t)
	return cliproc.Client{Path: built(t, r.name+"-redlock", func(path string) error {
		return cliproc.Build(source+"/cmd/redlock", path, r.buildFlags()...)
	})}
}

// source returns a folder with the released source. A shallow clone or a source archive does not
// have the commit, so the test is skipped there. In CI and with -all-clients it fails instead, because a
// check would be lost.
func (r release) source(t *testing.T) string {
	t.Helper()
	commit := readLines(t, r.path("commit"))[0]
	if _, err := output(root, "git", "cat-file", "-e", commit+"^{commit}"); err != nil {
		reason := fmt.Sprintf("this test needs the released commit %s: use a full clone, or run git fetch --unshallow\n%v", r.name, err)
		if *allClients {
			t.Fatal(reason)
		}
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
