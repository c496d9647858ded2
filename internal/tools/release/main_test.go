package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// ignoreGitSettings isolates the test from the user's git configuration, which might sign commits, run
// hooks or select another repository.
func ignoreGitSettings(t *testing.T) {
	for _, setting := range os.Environ() {
		if name, _, _ := strings.Cut(setting, "="); strings.HasPrefix(name, "GIT_") {
			t.Setenv(name, "") // restores it after the test
			os.Unsetenv(name)
		}
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir()) // git reads its global ignore file from here
}

// TestRefusals checks that a release with an unmet precondition fails before it writes anything.
func TestRefusals(t *testing.T) {
	ignoreGitSettings(t)
	repo := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(repo, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	run := func(args ...string) {
		if _, err := git(repo, args...); err != nil {
			t.Fatal(err)
		}
	}
	refused := func(version, reason string) {
		t.Helper()
		if err := release(repo, version, nil, io.Discard); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("%q: got the error %v, want one that says %q", version, err, reason)
		}
	}
	write("go.mod", "module example.org/lock\n")
	run("init", "--quiet")
	run("add", "go.mod")
	run("-c", "user.name=Test", "-c", "user.email=test@example.org", "commit", "--quiet", "--message", "first")
	run("tag", "postgres/v0.1.0")

	refused("", "which version?")
	for _, version := range []string{"0.1.0", "v1", "v0.1.0+x", "v0.1.0 ", "next"} {
		refused(version, "is no version")
	}
	refused("v2.0.0", "should be v0 or v1")
	refused("v0.1.0", "postgres/v0.1.0 exists already")
	write("new.go", "package lock\n")
	refused("v0.1.1", "new.go")

	if tags, err := git(repo, "tag", "--list"); err != nil || tags != "postgres/v0.1.0" {
		t.Errorf("git tag --list = %q, %v; want only postgres/v0.1.0", tags, err)
	}
	if _, err := os.Stat(filepath.Join(repo, "dist")); err == nil {
		t.Error("dist exists, want no files from a refused release")
	}
}

func TestPlatforms(t *testing.T) {
	if got, err := parsePlatforms(nil); err != nil || len(got) != len(platforms) {
		t.Errorf("no names: got %v, %v; want %v", got, err, platforms)
	}
	if got, err := parsePlatforms([]string{"darwin/arm64"}); err != nil || len(got) != 1 || got[0] != (platform{"darwin", "arm64"}) {
		t.Errorf("got %v, %v; want only darwin/arm64", got, err)
	}
	if _, err := parsePlatforms([]string{"linux/amd64", "plan9/amd64"}); err == nil || !strings.Contains(err.Error(), "plan9/amd64") {
		t.Errorf("got %v, want an error that names plan9/amd64", err)
	}
}
