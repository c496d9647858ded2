package install

import (
	"debug/elf"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// dockerfile returns the Dockerfile that the recipes in repo show.
func dockerfile(t *testing.T, repo string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(repo, "docs", "shell-recipes.md"))
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)```dockerfile\n(.*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatal("the recipes have no Dockerfile")
	}
	return string(block[1])
}

// buildImage follows a Dockerfile without a container runtime, and returns a folder with the files that it adds to
// the final image. clone is the folder "redlock" of the build context.
func buildImage(t *testing.T, dockerfile, clone string, settings []string) (image string) {
	t.Helper()
	builder, image := t.TempDir(), t.TempDir()
	// The golang image works in its GOPATH, and has a C compiler. Only the caches are this machine's.
	workDir := filepath.Join(builder, "go")
	must(t, builder, nil, "mkdir", workDir)
	modules := must(t, builder, settings, "go", "env", "GOMODCACHE")
	settings = append(slices.Clone(settings), "GOPATH="+workDir, "GOBIN=", "GOMODCACHE="+modules, "CGO_ENABLED=1")
	for line := range strings.Lines(dockerfile) {
		switch words := strings.Fields(line); {
		case len(words) == 0, words[0] == "#", line == "FROM your-image\n":
		case words[0] == "FROM":
			version := regexp.MustCompile(`^FROM golang:(\S+) AS build\n`).FindStringSubmatch(line)
			needed := must(t, clone, []string{"GOWORK=off"}, "go", "list", "-m", "-f", "{{.GoVersion}}")
			if version == nil || !strings.HasPrefix(needed, version[1]+".") {
				t.Fatalf("%q is no builder with Go %s", line, needed)
			}
		case words[0] == "RUN":
			must(t, workDir, settings, "sh", "-c", strings.TrimPrefix(line, "RUN "))
		case words[0] == "COPY" && words[1] == "redlock":
			must(t, workDir, nil, "cp", "-R", clone, words[2])
		case words[0] == "COPY" && words[1] == "--from=build":
			must(t, image, nil, "mkdir", "-p", image+words[3])
			must(t, image, nil, "cp", builder+words[2], image+words[3])
		default:
			t.Fatalf("the test cannot follow %q", line)
		}
	}
	return image
}

// checkImage checks that redlock needs nothing from the rest of an image, neither libraries nor time zones.
func checkImage(t *testing.T, image string) {
	t.Helper()
	const redlock = "/usr/local/bin/redlock"
	must(t, image, nil, image+redlock, "version")
	if runtime.GOOS != "linux" {
		return
	}
	program, err := elf.Open(image + redlock)
	if err != nil {
		t.Fatal(err)
	}
	defer program.Close()
	if program.Section(".interp") != nil {
		t.Error("redlock is linked dynamically")
	}

	if out, err := command(image, nil, "unshare", "--map-root-user", "--root=/", "true"); err != nil {
		t.Log("the time zones were not looked at: this user may not change the root:", out)
		return
	}
	// The schedule is read before the nodes are missed.
	for zone, want := range map[string]string{"Europe/Berlin": "no server", "Europe/Atlantis": "Atlantis"} {
		out, _ := command(image, []string{"ZONEINFO="}, "unshare", "--map-root-user", "--root="+image,
			redlock, "run", "--schedule", "CRON_TZ="+zone+" 0 3 * * *", "nightly", "--", redlock, "version")
		if !strings.Contains(out, want) {
			t.Errorf("with %s in an empty image, redlock says %q, want %q", zone, out, want)
		}
	}
}
