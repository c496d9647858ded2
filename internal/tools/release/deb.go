package main

import (
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// nfpm builds the Debian package. It is run rather than imported, because its requirements would upgrade
// the dependencies that the shipped modules are tested with in the workspace. Later versions of nfpm
// need a newer Go than go.work specifies.
const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.46.3"

//go:embed nfpm.yaml
var nfpmConfig []byte

// entry is a file in memory.
type entry struct {
	name string // a relative path, with slashes
	data []byte
}

const docFolder = "doc/redlock/"

// copyright points to the copy of the licence that every Debian system has.
const copyright = `Copyright %d the authors of Redlock
License: Apache-2.0

On Debian systems the text of the Apache License, version 2.0, is in
/usr/share/common-licenses/Apache-2.0. The program contains other modules:
licences.gz beside this file has the licence of each.
`

// documents returns the package's files below /usr/share, which are the same for all architectures. They
// come from the clone and from native, a binary that runs on this machine.
func documents(b builder, native string, licences []byte) ([]entry, error) {
	maintainer, date, err := releasedBy(b.clone)
	if err != nil {
		return nil, err
	}
	pages, err := b.manPages(date)
	if err != nil {
		return nil, err
	}
	log := fmt.Sprintf("redlock (%s) stable; urgency=medium\n\n  * Release %s. CHANGELOG.md beside this file says what is new.\n\n -- %s  %s\n",
		debianVersion(b.version), b.version, maintainer, date.Format(time.RFC1123Z))
	list := []entry{
		{docFolder + "changelog.gz", compress([]byte(log))},
		{docFolder + "copyright", fmt.Appendf(nil, copyright, date.Year())},
		{docFolder + "licences.gz", compress(licences)},
		// The binary is statically linked on purpose, which lintian would report.
		{"lintian/overrides/redlock", []byte("redlock: statically-linked-binary [usr/bin/redlock]\n")},
	}
	list = append(list, pages...)
	for _, c := range []struct{ shell, name string }{
		{"bash", "bash-completion/completions/redlock"},
		{"zsh", "zsh/vendor-completions/_redlock"},
		{"fish", "fish/vendor_completions.d/redlock.fish"},
	} {
		script, err := output(exec.Command(native, "completion", c.shell))
		if err != nil {
			return nil, err
		}
		list = append(list, entry{c.name, []byte(script + "\n")})
	}
	texts, err := readMatches(b.clone, "*.md", "docs/*.md", "docs/*.yml", "docs/*.png", "docs/*/*.svg", "cmd/redlock/*.md", "postgres/*.md", "etcd/*.md", "zookeeper/*.md", "contrib/*/*.md",
		"test/*.md", "test/*/*.md")
	if err != nil {
		return nil, err
	}
	for _, text := range texts {
		text.name = docFolder + text.name
		list = append(list, text)
	}
	return list, nil
}

// releasedBy returns the committer and the date of the release commit.
func releasedBy(clone string) (string, time.Time, error) {
	text, err := git(clone, "log", "-1", "--format=%cn <%ce>%n%cI")
	if err != nil {
		return "", time.Time{}, err
	}
	name, date, _ := strings.Cut(text, "\n")
	when, err := time.Parse(time.RFC3339, date)
	return name, when, err
}

// debianVersion converts version to Debian's syntax, in which a tilde marks a prerelease, so that
// 0.1.0~rc.1 sorts before 0.1.0.
func debianVersion(version string) string {
	return strings.Replace(strings.TrimPrefix(version, "v"), "-", "~", 1)
}

// writePackage writes redlock_VERSION_ARCH.deb to the directory to, which must already contain the binary.
func writePackage(b builder, to, arch string, shared []entry) error {
	program, err := os.ReadFile(b.binary(to, platform{"linux", arch}))
	if err != nil {
		return err
	}
	maintainer, date, err := releasedBy(b.clone)
	if err != nil {
		return err
	}
	dir := filepath.Join(b.tmp, "deb-"+arch)
	if err := writeEntries(dir, []entry{{"nfpm.yaml", nfpmConfig}, {"redlock", program}}); err != nil {
		return err
	}
	if err := writeEntries(filepath.Join(dir, "share"), shared); err != nil {
		return err
	}
	// nfpm runs for only a second, so compiling it with optimisations would waste time. The standard library
	// keeps its usual flags, because it is already in the build cache.
	cmd := exec.Command("go", "run", "-gcflags=all=-N -l", "-gcflags=std=", nfpm, "package", "--packager=deb", "--target="+to)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "VERSION="+debianVersion(b.version), "ARCH="+arch, "MAINTAINER="+maintainer, sourceDate(date))
	_, err = output(cmd)
	return err
}

// writeEntries writes files below dir, and creates their parent directories.
func writeEntries(dir string, files []entry) error {
	for _, f := range files {
		name := filepath.Join(dir, filepath.FromSlash(f.name))
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(name, f.data, 0o644); err != nil {
			return err
		}
	}
	return nil
}
