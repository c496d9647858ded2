package main

import (
	"bytes"
	"compress/gzip"
	"debug/buildinfo"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/mod/module"
)

// licences concatenates the licences of the project, of Go and of every module that is linked into
// binary. Most of these licences require that their text is distributed with the binary.
func (b builder) licences(binary string) ([]byte, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	type part struct{ name, dir string }
	parts := []part{{"redlock", b.clone}, {"Go", b.goroot}}
	ours := strings.TrimSuffix(info.Main.Path, "/cmd/redlock") + "/"
	for _, dep := range info.Deps {
		if strings.HasPrefix(dep.Path+"/", ours) {
			continue
		}
		escaped, err := module.EscapePath(dep.Path)
		if err != nil {
			return nil, err
		}
		parts = append(parts, part{dep.Path, filepath.Join(b.modules, filepath.FromSlash(escaped)+"@"+dep.Version)})
	}
	var all bytes.Buffer
	for _, p := range parts {
		texts, err := readMatches(p.dir, "LICENSE*", "COPYING*", "NOTICE*")
		if err != nil {
			return nil, err
		}
		for _, text := range texts {
			fmt.Fprintf(&all, "==== %s: %s ====\n\n%s\n", p.name, text.name, text.data)
		}
		if len(texts) == 0 {
			return nil, fmt.Errorf("%s, which is part of the command, has no licence in %s", p.name, p.dir)
		}
	}
	return all.Bytes(), nil
}

// readMatches returns the files below dir that match the patterns, named relative to dir.
func readMatches(dir string, patterns ...string) ([]entry, error) {
	var list []entry
	for _, pattern := range patterns {
		names, err := fs.Glob(os.DirFS(dir), pattern)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			text, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(name)))
			if err != nil {
				return nil, err
			}
			list = append(list, entry{name, text})
		}
	}
	return list, nil
}

// manPages runs the generator in cmd/redlock/manpage.go, and returns the compressed manual pages with
// their paths below /usr/share.
func (b builder) manPages(date time.Time) ([]entry, error) {
	dir := filepath.Join(b.tmp, "man")
	generator := filepath.Join(dir, "generator")
	if err := b.build(host, generator, "-tags=manpage"); err != nil {
		return nil, err
	}
	cmd := exec.Command(generator)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), sourceDate(date), "TZ=UTC")
	if _, err := output(cmd); err != nil {
		return nil, err
	}
	pages, err := readMatches(dir, "*.1")
	if err != nil {
		return nil, err
	}
	for i, page := range pages {
		pages[i] = entry{"man/man1/" + page.name + ".gz", compress(page.data)}
	}
	return pages, nil
}

// sourceDate returns the environment variable that makes cobra/doc and nfpm use date instead of the
// current time, so that the package is reproducible.
func sourceDate(date time.Time) string {
	return fmt.Sprintf("SOURCE_DATE_EPOCH=%d", date.Unix())
}

// compress gzips data without a timestamp, as Debian requires.
func compress(data []byte) []byte {
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // the level is valid
	_, _ = w.Write(data)                                    // writing to a bytes.Buffer cannot fail
	_ = w.Close()
	return out.Bytes()
}
