package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// ignoreGitSettings keeps the caller's settings from signing, running hooks, or naming another repository.
func ignoreGitSettings(t *testing.T) {
	for _, setting := range os.Environ() {
		if name, _, _ := strings.Cut(setting, "="); strings.HasPrefix(name, "GIT_") {
			t.Setenv(name, "") // restores it after the test
			os.Unsetenv(name)
		}
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir()) // has git's list of ignored files
}

// TestRefusals has what must end a release before anything is written.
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
	run("tag", "testkit/v0.1.0")

	refused("", "which version?")
	for _, version := range []string{"0.1.0", "v1", "v0.1.0+x", "v0.1.0 ", "next"} {
		refused(version, "is no version")
	}
	refused("v2.0.0", "should be v0 or v1")
	refused("v0.1.0", "testkit/v0.1.0 exists already")
	write("new.go", "package lock\n")
	refused("v0.1.1", "new.go")

	if tags, err := git(repo, "tag", "--list"); err != nil || tags != "testkit/v0.1.0" {
		t.Errorf("the tags are %q, %v", tags, err)
	}
	if _, err := os.Stat(filepath.Join(repo, "dist")); err == nil {
		t.Error("there is a folder dist")
	}
}

func TestPlatforms(t *testing.T) {
	if got, err := choose(nil); err != nil || len(got) != len(platforms) {
		t.Errorf("without a choice: %v, %v", got, err)
	}
	if got, err := choose([]string{"darwin/arm64"}); err != nil || len(got) != 1 || got[0] != (platform{"darwin", "arm64"}) {
		t.Errorf("darwin/arm64: %v, %v", got, err)
	}
	if _, err := choose([]string{"linux/amd64", "plan9/amd64"}); err == nil || !strings.Contains(err.Error(), "plan9/amd64") {
		t.Errorf("plan9/amd64: %v", err)
	}
}
