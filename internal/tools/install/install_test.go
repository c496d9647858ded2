package install

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/testaid"
)

// modulePath ends in .git, so that Go asks git itself where the module is, and
// no website. settings lead git to the repository of the test.
const modulePath = "redlock.test/redlock.git"

// consumer imports the library, as the README shows it, but with nodes in memory.
const consumer = `package main

import (
	"context"
	"fmt"
	"log"

	"` + modulePath + `"
	"` + modulePath + `/locktest"
)

func main() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)
	err := lk.Do(ctx, "invoice/42", nil, func(ctx context.Context, l *redlock.Lease) error {
		fmt.Println("holds", l.Name())
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
}
`

// asReleased compiles as the release and the Makefile do, so that the tools, the release and its users
// find the standard library and the dependencies in the build cache. A higher GOGC makes the compiler faster.
var asReleased = []string{"GOFLAGS=-trimpath -ldflags=-s -modcacherw", "CGO_ENABLED=0", "GOGC=400"}

// TestInstall makes a release of the work tree, and then installs and uses it as
// others will: with an empty module cache, by `go install` and `go get`.
func TestInstall(t *testing.T) {
	testaid.OptIn(t, "make suite NAME=install")
	t.Parallel()
	repo := snapshot(t)
	if recipe := dockerfile(t, repo); !strings.Contains(recipe, "@latest") { // once published, it needs the release below
		checkImage(t, buildImage(t, recipe, repo, asReleased))
	}
	must(t, repo, asReleased, "go", "run", "./internal/tools/rename", "-module", modulePath)
	if found, _ := command(repo, nil, "git", "grep", "-E", "published yet|^<!-- (until|once) published|go mod edit -replace", "--", "*.md"); found != "" {
		t.Errorf("the manual still says that nothing is published:\n%s", found)
	}
	must(t, repo, nil, "git", "commit", "--quiet", "--all", "--message", "rename")
	branches := must(t, repo, nil, "git", "for-each-ref", "refs/heads")

	// The other platforms differ in nothing but the time that they take.
	release := []string{"--silent", "release", "VERSION=v0.1.0", "PLATFORMS=linux/" + runtime.GOARCH}
	if out := must(t, repo, asReleased, "make", release...); !strings.Contains(out, "git push --atomic origin v0.1.0 internal/embedded/v0.1.0 postgres/v0.1.0 etcd/v0.1.0 zookeeper/v0.1.0 contrib/goredis/v0.1.0 contrib/prometheus/v0.1.0 contrib/otel/v0.1.0 contrib/cron/v0.1.0 contrib/gocron/v0.1.0 cmd/redlock/v0.1.0") {
		t.Errorf("it does not say how to publish the release:\n%s", out)
	}
	if now := must(t, repo, nil, "git", "for-each-ref", "refs/heads"); now != branches {
		t.Errorf("the branches were\n%s\nand are\n%s", branches, now)
	}
	if changes := must(t, repo, nil, "git", "status", "--porcelain"); changes != "" {
		t.Errorf("the work tree has changes:\n%s", changes)
	}
	if out, err := command(repo, asReleased, "make", release...); err == nil || !strings.Contains(out, "v0.1.0 exists already") {
		t.Errorf("the same version again: %v\n%s", err, out)
	}
	checkFiles(t, filepath.Join(repo, "dist", "v0.1.0"))

	user := t.TempDir()
	settings := userSettings(t, user, repo)
	must(t, user, settings, "go", "install", modulePath+"/cmd/redlock@latest")
	checkImage(t, buildImage(t, dockerfile(t, repo), repo, settings))
	redlock := filepath.Join(user, "bin", "redlock")
	noConfig := []string{"HOME=" + user, "XDG_CONFIG_HOME=" + user}
	if got := must(t, user, noConfig, redlock, "version"); got != "redlock v0.1.0" {
		t.Errorf("redlock version prints %q", got)
	}
	if got := must(t, user, noConfig, redlock, "run", "-q", "--demo", "hello", "--", "sh", "-c", `echo "$REDLOCK_KEY"`); got != "hello" {
		t.Errorf("the command under the lock printed %q", got)
	}

	program := t.TempDir()
	if err := os.WriteFile(filepath.Join(program, "main.go"), []byte(consumer), 0o644); err != nil {
		t.Fatal(err)
	}
	must(t, program, settings, "go", "mod", "init", "user.test/program")
	must(t, program, settings, "go", "get", modulePath+"@latest")
	must(t, program, settings, "go", "list", "-deps", modulePath+"/...") // the zip has all files
	if got := must(t, program, settings, "go", "run", "."); got != "holds invoice/42" {
		t.Errorf("the program printed %q", got)
	}
	for _, adapter := range []string{"goredis", "cron", "gocron", "prometheus", "otel"} {
		must(t, program, settings, "go", "get", modulePath+"/contrib/"+adapter+"@latest")
		must(t, program, settings, "go", "list", "-deps", modulePath+"/contrib/"+adapter)
	}

	// A checkout of the tag has the checksums that Go found, and needs no network.
	checkout := filepath.Join(user, "checkout")
	must(t, repo, nil, "git", "worktree", "add", "--quiet", checkout, "cmd/redlock/v0.1.0")
	must(t, filepath.Join(checkout, "cmd", "redlock"), settings, "go", "list", "-deps", ".")
	must(t, checkout, []string{"GOPROXY=off"}, "go", "list", "-deps", "./...", "./cmd/redlock")
}

// checkFiles looks at what users download.
func checkFiles(t *testing.T, dist string) {
	t.Helper()
	must(t, dist, nil, "sha256sum", "--check", "--strict", "SHA256SUMS")
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		t.Log("the Debian package was not looked at: this machine has no dpkg-deb")
		return
	}
	deb, content := "redlock_0.1.0_"+runtime.GOARCH+".deb", t.TempDir()
	if got := must(t, dist, nil, "dpkg-deb", "--field", deb, "Package", "Version", "Architecture"); got !=
		"Package: redlock\nVersion: 0.1.0\nArchitecture: "+runtime.GOARCH {
		t.Errorf("%s is\n%s", deb, got)
	}
	must(t, dist, nil, "dpkg-deb", "--extract", deb, content)
	for _, name := range []string{"copyright", "changelog.gz", "README.md", "docs/operations.md", "docs/alerts.yml", "docs/pictures/lease.svg"} {
		if info, err := os.Stat(filepath.Join(content, "usr/share/doc/redlock", name)); err != nil || info.Size() == 0 {
			t.Errorf("%s in the package: %v", name, err)
		}
	}
	if runtime.GOOS == "linux" {
		if got := must(t, content, nil, "usr/bin/redlock", "version"); got != "redlock v0.1.0" {
			t.Errorf("the package's redlock calls itself %q", got)
		}
		noConfig := []string{"HOME=" + content, "XDG_CONFIG_HOME=" + content}
		if got := must(t, content, noConfig, "usr/bin/redlock", "run", "-q", "--demo", "hello", "--", "echo", "locked"); got != "locked" {
			t.Errorf("the command under the package's lock printed %q", got)
		}
		checkAttributes(t, dist, deb)
		checkManPages(t, content)
	}
}

// checkAttributes checks that no mode, owner or time in the package depends on who built it, or when.
func checkAttributes(t *testing.T, dist, deb string) {
	t.Helper()
	listing := must(t, dist, []string{"TZ=UTC"}, "sh", "-c", `dpkg-deb --fsys-tarfile "$0" | tar -tv --full-time`, deb)
	date := must(t, dist, []string{"TZ=UTC"}, "git", "log", "-1", "--format=%cd", "--date=format-local:%F %T", "v0.1.0")
	for line := range strings.SplitSeq(listing, "\n") {
		mode := "-rw-r--r--"
		if strings.HasSuffix(line, "/") {
			mode = "drwxr-xr-x"
		} else if strings.HasSuffix(line, " ./usr/bin/redlock") {
			mode = "-rwxr-xr-x"
		}
		if !strings.HasPrefix(line, mode+" root/root ") || !strings.Contains(line, date) {
			t.Errorf("the package has %q, want %s, root and %s", line, mode, date)
		}
	}
}

// checkManPages checks that redlock(1) names the page of each command, and that each page shows
// the command's help, of which Markdown and roff must swallow nothing.
func checkManPages(t *testing.T, content string) {
	t.Helper()
	if _, err := exec.LookPath("groff"); err != nil {
		t.Log("the manual pages were not looked at: this machine has no groff")
		return
	}
	help := func(args ...string) string {
		return must(t, content, nil, "usr/bin/redlock", append(args, "--help")...)
	}
	before, rest, found := strings.Cut(help(), "Run a command under a lock:\n")
	if !found {
		t.Fatalf("the help lists no commands:\n%s", before)
	}
	commands, after, _ := strings.Cut(rest, "Examples:\n")
	_, connectionFlags, found := strings.Cut(must(t, content, nil, "usr/bin/redlock", "help", "connection"), "\nFlags:\n")
	if !found {
		t.Fatal("the help lists no connection flags")
	}
	front := helpTexts(before + after + "\n" + connectionFlags)
	for line := range strings.Lines(commands) {
		if !strings.HasPrefix(line, " ") { // the title of a group, or the gap before it
			continue
		}
		name, summary, _ := strings.Cut(strings.TrimSpace(line), " ")
		front = append(front, "redlock-"+name+"(1)"+summary)
		checkManPage(t, content, "redlock-"+name, helpTexts(help(name)))
	}
	checkManPage(t, content, "redlock", front)
}

// checkManPage checks that a page shows texts. Spaces do not count, because groff fills the lines.
func checkManPage(t *testing.T, content, page string, texts []string) {
	t.Helper()
	squeeze := func(text string) string { return strings.Join(strings.Fields(text), "") }
	const render = `gzip -dc "$0" | groff -man -Tascii -P-cbou -rcR=1` // plain text, on one long page
	shown := squeeze(must(t, content, nil, "sh", "-c", render, "usr/share/man/man1/"+page+".1.gz"))
	for _, text := range texts {
		if !strings.Contains(shown, squeeze(text)) {
			t.Errorf("%s(1) does not show %q", page, text)
		}
	}
}

var (
	// templateLine matches the lines that the template adds to a help text and that a page has in other words.
	templateLine = regexp.MustCompile(`^(Usage:|Examples:|Flags:|Global flags:|  redlock COMMAND \[flags\]|Run 'redlock help .*)$`)
	// flagLine matches the line of a flag, with its name and its description.
	flagLine = regexp.MustCompile(`^ +(?:-\w, )?(--[\w-]+).*?  +(.*)$`)
)

// helpTexts cuts the output of --help into pieces that a manual page must have.
func helpTexts(help string) (texts []string) {
	for line := range strings.SplitSeq(help, "\n") {
		if flag := flagLine.FindStringSubmatch(line); flag != nil {
			texts = append(texts, flag[1:]...)
		} else if !templateLine.MatchString(line) {
			texts = append(texts, line)
		}
	}
	return texts
}

// snapshot returns a repository whose only commit is the work tree as it is. The
// test reads all files by itself: so `go test` knows when its result is outdated.
func snapshot(t *testing.T) string {
	t.Helper()
	const root = "../../.."
	repo := t.TempDir()
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, name)
		if err != nil {
			return err
		}
		to := filepath.Join(repo, rel)
		switch leftOut := rel == ".git" || rel == "bin" || rel == "dist"; {
		case leftOut && d.IsDir():
			return filepath.SkipDir
		case leftOut: // a link or a file, for which SkipDir would skip the rest of the tree
			return nil
		case d.IsDir():
			return os.MkdirAll(to, 0o755)
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		return os.WriteFile(to, data, info.Mode().Perm())
	})
	if err != nil {
		t.Fatal(err)
	}
	must(t, repo, nil, "git", "init", "--quiet")
	must(t, repo, nil, "git", "config", "user.name", "Test")
	must(t, repo, nil, "git", "config", "user.email", "test@redlock.test")
	must(t, repo, nil, "git", "config", "core.excludesFile", os.DevNull)
	must(t, repo, nil, "git", "add", "--all")
	must(t, repo, nil, "git", "commit", "--quiet", "--message", "snapshot")
	return repo
}

// userSettings is the environment of somebody who has never used the module, and for
// whom repo is where its path leads to. All other modules come from this machine's
// cache, or from where it gets its own. The compiler's cache is the release's.
func userSettings(t *testing.T, home, repo string) []string {
	t.Helper()
	proxies, cache, _ := strings.Cut(must(t, ".", nil, "go", "env", "GOPROXY", "GOMODCACHE"), "\n")
	return append([]string{
		"GOPATH=" + home, "GOBIN=" + filepath.Join(home, "bin"), "GOMODCACHE=" + filepath.Join(home, "modules"),
		"GOWORK=off", "GONOPROXY=redlock.test", "GOVCS=*:git",
		"GOPROXY=" + "file://" + filepath.ToSlash(cache) + "/cache/download" + "," + proxies,
		"GOSUMDB=off", // go.sum has checked them before
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url." + repo + ".insteadOf", "GIT_CONFIG_VALUE_0=https://redlock.test/redlock",
	}, asReleased...)
}

// neutralEnvironment is the environment without the caller's settings for git, make and redlock, which
// might sign commits, run hooks or name servers. Go's caches and proxies stay as they are.
func neutralEnvironment() []string {
	env := slices.DeleteFunc(os.Environ(), personalSetting.MatchString)
	return append(env, "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1", "LC_ALL=C")
}

var personalSetting = regexp.MustCompile(`^(GIT_|REDLOCK_|GROFF_|(MAKEFLAGS|MAKELEVEL|GOWORK|TAR_OPTIONS)=)`)

func command(dir string, settings []string, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, append(neutralEnvironment(), settings...)
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func must(t *testing.T, dir string, settings []string, name string, args ...string) string {
	t.Helper()
	out, err := command(dir, settings, name, args...)
	if err != nil {
		t.Fatalf("%s %s ended with %v, want success:\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}
