//go:build linux

package compat

import (
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/cliproc"
)

// TestUpgrade takes over the nodes of the released version while a client of that version
// holds a lease. Nobody gets in before the lease ends, its holder is told, and tokens grow.
// Faults: F77.
func TestUpgrade(t *testing.T) {
	released := buildOld(t, firstRelease)
	skipWithout(t, released)
	t.Parallel()
	urls := strings.Split(startRedis(t).url, ",")
	env := []string{"REDLOCK_NODES=" + strings.Join(urls, ","), "REDLOCK_NODE_TIMEOUT=1s"}
	old := func(args ...string) *cliproc.Process {
		return cliproc.Client{Path: released, Env: env}.Start(t, args...)
	}
	old("init").WantExit(0)
	// Tokens follow the clock unless the counters are ahead of it, as here.
	ahead := strconv.FormatInt(time.Now().Add(time.Hour).UnixMicro(), 10)
	for _, url := range urls {
		redisDo(t, url, "HSET", "redlock:tokens", "floor", ahead)
	}
	for _, args := range [][]string{{"init"}, {"init", "--force"}, {"doctor"}, {"run", "job", "true"}} {
		r := runEnv(t, env, append([]string{"--quorum", "2"}, args...)...)
		if r.code != 78 || !strings.HasSuffix(r.stderr, "run: redlock init --reconfigure --quorum 2\n") {
			t.Errorf("%v before the takeover: %+v", args, r)
		}
	}
	redisDo(t, urls[0], "ACL", "SETUSER", "default", "-hgetall")
	if r := runEnv(t, env, "doctor"); !strings.Contains(r.stdout, "HGETALL") {
		t.Errorf("the missing right is not named: %+v", r)
	}
	redisDo(t, urls[0], "ACL", "SETUSER", "default", "+hgetall")

	handles := map[string]string{
		"alone":  old("acquire", "--ttl", "30", "alone").Line(),
		"shared": old("acquire", "--ttl", "30", "--shared", "shared").Line(),
	}
	holder := old("run", "--ttl", "6", "job", "--", "sh", "-c", "echo $REDLOCK_FENCE; echo $$; exec sleep 600")
	token, pid := cliproc.Token(t, holder.Line()), holder.Line()
	today(env).Want(t, 0, "init", "--reconfigure")
	next := today(env).Start(t, "run", "job", "--", "sh", "-c", "echo $REDLOCK_FENCE; ! kill -0 "+pid)

	for name, handle := range handles {
		today(env).Want(t, exitHeld, "run", "-n", name, "true")
		today(env).Want(t, 0, "release", handle)
		today(env).Want(t, 0, "run", "-n", name, "true")
	}
	holder.WantExit(79)
	if got := cliproc.Token(t, next.Line()); got <= token {
		t.Errorf("token %d after %d", got, token)
	}
	next.WantExit(0)
	for _, args := range [][]string{{"run", "-n", "job", "true"}, {"init", "--force"}, {"init", "--reconfigure"}} {
		old(args...).WantExit(78)
	}
	today(env).Want(t, 0, "doctor")
	for _, url := range urls {
		if left := redisDo(t, url, "EXISTS", "redlock:tokens", "redlock:waiting"); strings.TrimPrefix(left, ":") != "0" {
			t.Errorf("%s keys of protocol 1 are left", left)
		}
	}
}

// skipWithout leaves out a test whose command buildOld could not build. `make test` says so.
func skipWithout(t *testing.T, old string) {
	t.Helper()
	if old == "" {
		t.Skip("the released commit is not in this clone")
	}
}

// buildOld builds the command of a released version, and returns its path. That is empty in a
// shallow clone or a source archive, which do not have the commit.
func buildOld(t *testing.T, release string) string {
	t.Helper()
	commit := readLines(t, release+"/commit")[0]
	if exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		return ""
	}
	dir := t.TempDir()
	archive := exec.Command("git", "archive", "--format=tar", "-o", filepath.Join(dir, "old.tar"), commit)
	archive.Dir = "../.." // git archive packs what is below its directory
	unpack := exec.Command("tar", "-xf", "old.tar")
	unpack.Dir = dir
	for _, cmd := range []*exec.Cmd{archive, unpack} {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
		}
	}
	old := filepath.Join(dir, "old")
	// Only the libraries are in the build cache. A compiler that does not optimise the rest, and
	// seldom collects its garbage, needs little more than half the time.
	if err := cliproc.Build(filepath.Join(dir, "cmd", "redlock"), old, "-gcflags=work=-N -l -dwarf=false", "-toolexec=env GOGC=400"); err != nil {
		t.Fatal(err)
	}
	return old
}
