package main

import (
	"archive/tar"
	"bytes"
	"crypto/md5"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"time"
)

// entry is a file of a Debian package, by its path without the first slash.
type entry struct {
	name string
	mode int64
	data []byte
}

const docFolder = "usr/share/doc/redlock/"

// copyright points to the copy of the licence that every Debian system has.
const copyright = `Copyright %d the authors of Redlock
License: Apache-2.0

On Debian systems the text of the Apache License, version 2.0, is in
/usr/share/common-licenses/Apache-2.0. The program contains other modules:
licences.gz beside this file has the licence of each.
`

// documents are the files of the package that are the same everywhere. They
// come from the clone and from native, a binary that runs on this machine.
func documents(b builder, native string, licences []byte) ([]entry, error) {
	page, err := manual(native, b.version)
	if err != nil {
		return nil, err
	}
	maintainer, date, err := releasedBy(b.clone)
	if err != nil {
		return nil, err
	}
	log := fmt.Sprintf("redlock (%s) stable; urgency=medium\n\n  * Release %s. CHANGELOG.md beside this file says what is new.\n\n -- %s  %s\n",
		debianVersion(b.version), b.version, maintainer, date.Format(time.RFC1123Z))
	list := []entry{
		{"usr/share/man/man1/redlock.1.gz", 0o644, compress(page)},
		{docFolder + "changelog.gz", 0o644, compress([]byte(log))},
		{docFolder + "copyright", 0o644, fmt.Appendf(nil, copyright, date.Year())},
		{docFolder + "licences.gz", 0o644, compress(licences)},
		// lintian does not know that a Go program has all its libraries in itself.
		{"usr/share/lintian/overrides/redlock", 0o644, []byte("redlock: statically-linked-binary [usr/bin/redlock]\n")},
	}
	for _, c := range []struct{ shell, name string }{
		{"bash", "usr/share/bash-completion/completions/redlock"},
		{"zsh", "usr/share/zsh/vendor-completions/_redlock"},
		{"fish", "usr/share/fish/vendor_completions.d/redlock.fish"},
	} {
		script, err := output(exec.Command(native, "completion", c.shell))
		if err != nil {
			return nil, err
		}
		list = append(list, entry{c.name, 0o644, []byte(script + "\n")})
	}
	texts, err := readMatches(b.clone, "*.md", "docs/*.md", "cmd/redlock/*.md", "postgres/*.md", "etcd/*.md", "zookeeper/*.md", "contrib/*/*.md")
	if err != nil {
		return nil, err
	}
	for _, text := range texts {
		text.name = docFolder + text.name
		list = append(list, text)
	}
	return list, nil
}

// releasedBy says who made the commit of the release, and when.
func releasedBy(clone string) (string, time.Time, error) {
	text, err := git(clone, "log", "-1", "--format=%cn <%ce>%n%cI")
	if err != nil {
		return "", time.Time{}, err
	}
	name, date, _ := strings.Cut(text, "\n")
	when, err := time.Parse(time.RFC3339, date)
	return name, when, err
}

// debianVersion sorts a release behind its candidates, as Go does: 0.1.0~rc.1
// comes before 0.1.0.
func debianVersion(version string) string {
	return strings.Replace(strings.TrimPrefix(version, "v"), "-", "~", 1)
}

// writePackage writes redlock_VERSION_ARCH.deb to the folder to.
func writePackage(b builder, to, arch string, shared []entry) error {
	program, err := os.ReadFile(b.binary(to, platform{"linux", arch}))
	if err != nil {
		return err
	}
	maintainer, date, err := releasedBy(b.clone)
	if err != nil {
		return err
	}
	files := append([]entry{{"usr/bin/redlock", 0o755, program}}, shared...)
	size := 0
	var sums strings.Builder
	for _, f := range files {
		size += len(f.data)
		fmt.Fprintf(&sums, "%x  %s\n", md5.Sum(f.data), f.name)
	}
	// Debian and Go have the same words for amd64 and arm64.
	control := fmt.Sprintf(`Package: redlock
Version: %s
Architecture: %s
Maintainer: %s
Installed-Size: %d
Suggests: redis-server
Section: admin
Priority: optional
Description: distributed lock over independent Redis servers
 Runs a command under a lock that a majority of several independent Redis or
 Valkey servers keeps: on many hosts, but never on two at once. The lock ends
 by itself if its holder dies.
`, debianVersion(b.version), arch, maintainer, (size+1023)/1024)
	parts := []entry{
		{"debian-binary", 0o644, []byte("2.0\n")},
		{"control.tar.gz", 0o644, compress(archive([]entry{
			{"control", 0o644, []byte(control)}, {"md5sums", 0o644, []byte(sums.String())},
		}, date))},
		{"data.tar.gz", 0o644, compress(archive(files, date))},
	}
	name := fmt.Sprintf("redlock_%s_%s.deb", debianVersion(b.version), arch)
	return os.WriteFile(filepath.Join(to, name), ar(parts, date), 0o644)
}

// archive makes a tar file of files and the folders that they are in.
func archive(files []entry, date time.Time) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	add := func(h tar.Header, data []byte) {
		h.Format, h.ModTime, h.Uname, h.Gname = tar.FormatGNU, date, "root", "root"
		_ = w.WriteHeader(&h) // a buffer takes everything
		_, _ = w.Write(data)
	}
	made := map[string]bool{}
	var folder func(name string)
	folder = func(name string) {
		if made[name] {
			return
		}
		made[name] = true
		if name != "." {
			folder(path.Dir(name))
			name = "./" + name
		}
		add(tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Mode: 0o755}, nil)
	}
	for _, f := range files {
		folder(path.Dir(f.name))
		add(tar.Header{Typeflag: tar.TypeReg, Name: "./" + f.name, Mode: f.mode, Size: int64(len(f.data))}, f.data)
	}
	_ = w.Close()
	return out.Bytes()
}

// ar makes the archive that a Debian package is: deb(5) has its format.
func ar(files []entry, date time.Time) []byte {
	var out bytes.Buffer
	out.WriteString("!<arch>\n")
	for _, f := range files {
		fmt.Fprintf(&out, "%-16s%-12d%-6d%-6d%-8s%-10d`\n", f.name, date.Unix(), 0, 0, "100644", len(f.data))
		out.Write(f.data)
		if len(f.data)%2 == 1 {
			out.WriteByte('\n')
		}
	}
	return out.Bytes()
}
