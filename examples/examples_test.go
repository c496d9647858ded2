// Package examples has only the test of the programs in its folders.
package examples

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// outputs has a regular expression for the whole output of each program.
var outputs = map[string]string{
	"nightly":    `it is 3:00 on host a\n  making the backup\n(it is 3:00 on host [bc]\n  skipped: the backup has already run, or is running\n){2}`,
	"leader":     `([abc]:8080 leads\n[abc]:8080 stops\n){3}`,
	"skip":       `skipped: another process is cleaning up\ncleaning up\n`,
	"cache":      `rendering /prices\n(serving <h1>/prices</h1>\n){3}`,
	"queued":     `(queued reindex/42\nrunning reindex/42\n){2}`,
	"slots":      `(slot [012] (begins|ends) part[0-5].csv\n){12}`,
	"tenants":    `acme: 429\nglobex: 200\n(acme: 200\n){2}`,
	"readers":    `(a search begins\n){2}(a search ends\n){2}the index is rebuilt\n`,
	"partitions": `before the update: \[6 6 6 6\]\nafter the update: \[6 6 6 6\]\n`,
	"fenced":     `the second seller has sold: true\nthe first seller is refused: true\n`,
	"steps":      `between the steps: held true, by "pipeline-812"\nafter the last: held false, by ""\n`,
	"billing":    `charged May\ncharged June\n`,
}

// server runs until it is stopped, so package test/service tests it.
const server = "orders/main.go"

func TestProgramsRun(t *testing.T) {
	bin := t.TempDir()
	// Linking takes most of the time, above all for debug information. Without -buildvcs
	// the build would fail in a clone that belongs to another user.
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", bin, "./...")
	build.Env = append(build.Environ(), "CGO_ENABLED=0") // as in the Makefile, so the packages are in the build cache
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build returned %v, want success:\n%s", err, out)
	}
	// Looking at the sources also makes go test run again when one has changed.
	sources, err := filepath.Glob("*/main.go")
	sources = slices.DeleteFunc(sources, func(source string) bool { return filepath.ToSlash(source) == server })
	if err != nil || len(sources) != len(outputs) {
		t.Fatalf("%d outputs for the programs %q: %v", len(outputs), sources, err)
	}
	for _, source := range sources {
		name := filepath.Dir(source)
		program := exec.CommandContext(t.Context(), filepath.Join(bin, name))
		program.Stderr = t.Output() // on a busy machine the Locker may log a slow node or a long wait
		out, err := program.Output()
		if err != nil || !regexp.MustCompile("^"+outputs[name]+"$").Match(out) {
			t.Errorf("%s returned %v and printed:\n%s\nwant success and a match for:\n%s", name, err, out, outputs[name])
		}
	}
}
