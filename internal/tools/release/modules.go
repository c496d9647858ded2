package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
	"golang.org/x/mod/sumdb/dirhash"
	"golang.org/x/mod/zip"
)

// shipped lists the directories of the published modules in dependency order: each module requires only
// earlier ones.
var shipped = []string{".", "internal/embedded", "postgres", "etcd", "zookeeper", "contrib/goredis", "contrib/prometheus", "contrib/otel", "contrib/cron", "contrib/gocron", "cmd/redlock"}

// published is a module at the version of the release, with its lines for
// go.sum.
type published struct {
	module.Version
	sum, modSum string
}

// checkVersion checks that version is a canonical semantic version that is valid for the module in root.
func checkVersion(root, version string) error {
	goMod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		return err
	}
	if semver.Canonical(version) != version {
		return fmt.Errorf("%q is no version; it looks like v0.1.0 or v0.2.0-rc.1", version)
	}
	return module.Check(modfile.ModulePath(goMod), version)
}

// pinModules makes all modules in clone require each other by version, and removes their replace
// directives. Go ignores such directives in a dependency, and "go install" rejects a module that has
// any. pinModules also writes the shipped modules to the directory proxy, in GOPROXY layout.
func pinModules(clone, version, proxy string) error {
	work, err := pinWorkspace(clone, version)
	if err != nil {
		return err
	}
	var released []published
	for _, dir := range shipped {
		if err := pin(filepath.Join(clone, dir), released); err != nil {
			return err
		}
		p, err := publish(clone, dir, version, proxy)
		if err != nil {
			return err
		}
		released = append(released, p)
	}
	for _, use := range work.Use {
		if !slices.Contains(shipped, path.Clean(use.Path)) {
			if err := pin(filepath.Join(clone, use.Path), released); err != nil {
				return err
			}
		}
	}
	return nil
}

// pinWorkspace adds replace directives to go.work that map the released versions to their local
// directories. Otherwise, building a checkout of the tag would have to download them.
func pinWorkspace(clone, version string) (*modfile.WorkFile, error) {
	name := filepath.Join(clone, "go.work")
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	work, err := modfile.ParseWork(name, text, nil)
	if err != nil {
		return nil, err
	}
	for _, dir := range shipped {
		goMod, err := os.ReadFile(filepath.Join(clone, dir, "go.mod"))
		if err != nil {
			return nil, err
		}
		if err := work.AddReplace(modfile.ModulePath(goMod), version, "./"+strings.TrimPrefix(dir, "."), ""); err != nil {
			return nil, err
		}
	}
	work.Cleanup()
	return work, os.WriteFile(name, modfile.Format(work.Syntax), 0o644)
}

// pin turns each replace directive of the module in dir into a requirement on the released version, and
// adds that version's checksums to go.sum.
func pin(dir string, released []published) error {
	goMod, goSum := filepath.Join(dir, "go.mod"), filepath.Join(dir, "go.sum")
	text, err := os.ReadFile(goMod)
	if err != nil {
		return err
	}
	file, err := modfile.Parse(goMod, text, nil)
	if err != nil {
		return err
	}
	sums, err := os.ReadFile(goSum)
	if err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSpace(string(sums)), "\n")
	for _, r := range slices.Clone(file.Replace) {
		old := r.Old // DropReplace empties r
		i := slices.IndexFunc(released, func(p published) bool { return p.Path == old.Path })
		if i < 0 {
			return fmt.Errorf("%s replaces %s, which is not released before it", goMod, old.Path)
		}
		if err := file.DropReplace(old.Path, old.Version); err != nil {
			return err
		}
		if err := file.AddRequire(old.Path, released[i].Version.Version); err != nil {
			return err
		}
		lines = append(lines, released[i].sum, released[i].modSum)
	}
	file.Cleanup()
	text, err = file.Format()
	if err != nil {
		return err
	}
	if err := os.WriteFile(goMod, text, 0o644); err != nil {
		return err
	}
	// Match the order of go mod tidy: sort by module path, and keep each module's lines in order.
	slices.SortStableFunc(lines, func(a, b string) int {
		return cmp.Compare(strings.Fields(a)[0], strings.Fields(b)[0])
	})
	return os.WriteFile(goSum, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}

// publish writes the module in the directory dir of clone to proxy. The zip file has the same contents
// as the one that Go creates from the tag, so that their checksums match.
func publish(clone, dir, version, proxy string) (published, error) {
	goMod, err := os.ReadFile(filepath.Join(clone, dir, "go.mod"))
	if err != nil {
		return published{}, err
	}
	m := module.Version{Path: modfile.ModulePath(goMod), Version: version}
	escaped, err := module.EscapePath(m.Path)
	if err != nil {
		return published{}, err
	}
	to := filepath.Join(proxy, filepath.FromSlash(escaped), "@v", version)
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return published{}, err
	}
	info, err := json.Marshal(struct{ Version string }{version})
	if err != nil {
		return published{}, err
	}
	if err := os.WriteFile(to+".info", info, 0o644); err != nil {
		return published{}, err
	}
	if err := os.WriteFile(to+".mod", goMod, 0o644); err != nil {
		return published{}, err
	}
	if err := writeZip(to+".zip", clone, dir, m); err != nil {
		return published{}, err
	}
	sum, err := dirhash.HashZip(to+".zip", dirhash.Hash1)
	if err != nil {
		return published{}, err
	}
	modSum, err := dirhash.Hash1([]string{"go.mod"}, func(string) (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(goMod)), nil
	})
	return published{m, m.Path + " " + version + " " + sum, m.Path + " " + version + "/go.mod " + modSum}, err
}

func writeZip(name, clone, dir string, m module.Version) error {
	if _, err := git(clone, "add", "--update"); err != nil {
		return err
	}
	tree, err := git(clone, "write-tree")
	if err != nil {
		return err
	}
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if err := zip.CreateFromVCS(f, m, clone, tree, strings.TrimPrefix(dir, ".")); err != nil {
		return err
	}
	return f.Close()
}
