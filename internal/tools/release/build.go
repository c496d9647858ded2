package main

import (
	"crypto/sha256"
	"debug/buildinfo"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// platform is a GOOS and GOARCH pair.
type platform struct{ os, arch string }

func (p platform) String() string { return p.os + "/" + p.arch }

var platforms = []platform{{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}}

var host = platform{runtime.GOOS, runtime.GOARCH}

// parsePlatforms parses names such as linux/amd64. It returns all supported platforms if names is empty.
func parsePlatforms(names []string) ([]platform, error) {
	if len(names) == 0 {
		return platforms, nil
	}
	var chosen []platform
	for _, name := range names {
		system, arch, _ := strings.Cut(name, "/")
		p := platform{system, arch}
		if !slices.Contains(platforms, p) {
			return nil, fmt.Errorf("%q is not among the platforms %v", name, platforms)
		}
		chosen = append(chosen, p)
	}
	return chosen, nil
}

// builder compiles the command from the tagged release commit.
type builder struct {
	tmp     string // a temporary directory, which is removed after the release
	clone   string // the repository, at the commit of the release
	version string
	proxies string // the GOPROXY list, which starts with this release's modules
	modules string // a separate GOMODCACHE, which keeps unpublished versions out of the user's cache
	goroot  string
}

func newBuilder(tmp, clone, version, proxy string) (builder, error) {
	settings, err := output(exec.Command("go", "env", "GOPROXY", "GOMODCACHE", "GOROOT"))
	if err != nil {
		return builder{}, err
	}
	lines := strings.Split(settings, "\n")
	cache := filepath.Join(lines[1], "cache", "download")
	return builder{
		tmp:     tmp,
		clone:   clone,
		version: version,
		modules: filepath.Join(tmp, "modules"),
		goroot:  lines[2],
		proxies: strings.Join([]string{fileURL(proxy), fileURL(cache), lines[0]}, ","),
	}, nil
}

// build compiles the command for p. Go derives the version from the clone's tags, and verifies all
// modules against go.sum, including this release's own. The Makefile compiles with the same flags, so
// that a trial release finds most packages in the build cache.
func (b builder) build(p platform, to string, flags ...string) error {
	cmd := exec.Command("go", append([]string{"build", "-o", to}, flags...)...)
	cmd.Dir = filepath.Join(b.clone, "cmd", "redlock")
	cmd.Env = append(os.Environ(), "GOOS="+p.os, "GOARCH="+p.arch, "CGO_ENABLED=0", "GOAMD64=v1", "GOARM64=v8.0",
		"GOFLAGS=-trimpath -ldflags=-s -buildvcs=true -modcacherw", "GOWORK=off", "GOMODCACHE="+b.modules,
		"GONOPROXY=none", "GOPROXY="+b.proxies)
	if _, err := output(cmd); err != nil {
		return err
	}
	info, err := buildinfo.ReadFile(to)
	if err == nil && info.Main.Version != b.version {
		err = fmt.Errorf("%s calls itself %s, not %s", to, info.Main.Version, b.version)
	}
	return err
}

// binary returns the path in dir of the released binary for p.
func (b builder) binary(dir string, p platform) string {
	return filepath.Join(dir, strings.Join([]string{"redlock", strings.TrimPrefix(b.version, "v"), p.os, p.arch}, "_"))
}

func fileURL(dir string) string { return "file://" + filepath.ToSlash(dir) }

// writeFiles writes the binaries, licences, Debian packages and checksums to the directory to.
func writeFiles(b builder, to string, platforms []platform, progress io.Writer) error {
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}
	for _, p := range platforms {
		_, _ = fmt.Fprintf(progress, "redlock %s for %s\n", b.version, p)
		if err := b.build(p, b.binary(to, p)); err != nil {
			return err
		}
	}
	native := b.binary(to, host)
	if !slices.Contains(platforms, host) {
		native = filepath.Join(b.tmp, "native")
		if err := b.build(host, native); err != nil {
			return err
		}
	}
	licences, err := b.licences(native)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(to, "LICENSES"), licences, 0o644); err != nil {
		return err
	}
	shared, err := documents(b, native, licences)
	if err != nil {
		return err
	}
	for _, p := range platforms {
		if p.os == "linux" {
			if err := writePackage(b, to, p.arch, shared); err != nil {
				return err
			}
		}
	}
	return writeSums(to)
}

// writeSums writes the checksums of all files in dir to SHA256SUMS, in the format of sha256sum.
func writeSums(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var sums strings.Builder
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(data), e.Name())
	}
	return os.WriteFile(filepath.Join(dir, "SHA256SUMS"), []byte(sums.String()), 0o644)
}
