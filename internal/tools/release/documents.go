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

	"golang.org/x/mod/module"
)

// licences has the project's licence and those of all modules that are in
// binary: most of them have to come with it.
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
			list = append(list, entry{name, 0o644, text})
		}
	}
	return list, nil
}

// manual makes a page for man of what `redlock --help` and `redlock COMMAND
// --help` print.
func manual(binary, version string) ([]byte, error) {
	help, err := output(exec.Command(binary, "--help"))
	if err != nil {
		return nil, err
	}
	summary, _, _ := strings.Cut(help, "\n")
	var page bytes.Buffer
	fmt.Fprintf(&page, ".TH REDLOCK 1 \"\" \"redlock %s\"\n.SH NAME\nredlock \\- %s\n", version, roff(summary))
	section := func(title, text string) {
		fmt.Fprintf(&page, ".SH %s\n.nf\n%s\n.fi\n", title, roff(text))
	}
	section("DESCRIPTION", help)
	_, list, _ := strings.Cut(help, "Available Commands:\n")
	list, _, _ = strings.Cut(list, "\n\n")
	for line := range strings.Lines(list) {
		name := strings.Fields(line)[0]
		text, err := output(exec.Command(binary, name, "--help"))
		if err != nil {
			return nil, err
		}
		text, _, _ = strings.Cut(text, "\n\nGlobal Flags:")
		section("redlock "+name, text)
	}
	return page.Bytes(), nil
}

// roff escapes text, in which a backslash, a hyphen, and a dot or an apostrophe
// at the beginning of a line mean something else.
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(text)
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'") {
			lines[i] = `\&` + line
		}
	}
	return strings.Join(lines, "\n")
}

// compress is gzip without a time, as Debian wants it.
func compress(data []byte) []byte {
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // the level is valid
	_, _ = w.Write(data)                                    // a buffer takes everything
	_ = w.Close()
	return out.Bytes()
}
