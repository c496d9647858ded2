//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/cliproc"
)

// These tests try the commands that docs/operations.md tells people to paste.

// block returns the block of a kind that has some text in a document.
func block(t *testing.T, file, kind, with string) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("..", "..", file))
	if err != nil {
		t.Fatal(err)
	}
	before, after, _ := strings.Cut(string(raw), with)
	fence := "\n```" + kind + "\n"
	from := strings.LastIndex(before, fence)
	end, _, closed := strings.Cut(after, "\n```\n")
	if from < 0 || !closed {
		t.Fatalf("%s has no block of %q with %q", file, kind, with)
	}
	return before[from+len(fence):] + with + end
}

// configDir is a directory with a configuration for the nodes, where the longest TTL is
// short.
func configDir(t *testing.T, urls []string, more ...string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	text := "max-ttl: 5s\nttl: 5s\nnode-timeout: 1250ms\nnodes: [" + strings.Join(urls, ", ") + "]\n" + strings.Join(more, "\n")
	if err := os.WriteFile(filepath.Join(dir, "redlock.yaml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// shell starts a line of shell, in a directory with a configuration.
func shell(t *testing.T, dir, line string, env ...string) *process {
	t.Helper()
	cmd := command(t, nil)
	cmd.Path, cmd.Args, cmd.Dir = "/bin/sh", []string{"sh", "-c", line}, dir
	cmd.Env = append([]string{"PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH"), "HOME=/", cliproc.ExitAtOnce}, env...)
	return startCommand(t, cmd)
}

// The user from the manual has all the required permissions.
func TestOperationsUser(t *testing.T) {
	t.Parallel()
	rule := block(t, "docs/operations.md", "", "ACL SETUSER")
	for _, plain := range []bool{false, true} {
		t.Run(fmt.Sprint("plain keys ", plain), func(t *testing.T) {
			t.Parallel()
			var urls []string
			servers := startRedis(t, 4)
			for _, s := range servers {
				words := strings.Fields(strings.Replace(rule, "PASSWORD", "pw", 1))
				if plain {
					words = append(words, "~*")
				}
				if got := redisDo(t, s.URL(), words...); got != "+OK" {
					t.Fatalf("the server answered the manual's rule with %q, want +OK", got)
				}
				urls = append(urls, strings.Replace(s.URL(), "//", "//redlock:pw@", 1))
			}
			dir := configDir(t, urls[:3], fmt.Sprint("plain-keys: ", plain))
			// Nothing renews a handle between two commands, so it gets a server that allows a long TTL.
			shell(t, dir, `redlock init --force && h=$(redlock acquire x) && redlock status x && h=$(redlock extend --ttl 30 "$h") && redlock release "$h"`,
				"REDLOCK_NODES="+urls[3], "REDLOCK_MAX_TTL=1m", "REDLOCK_TTL=1m").WantExit(0)
			do := func(line string) { t.Helper(); shell(t, dir, line).WantExit(0) }
			do("redlock init --force")
			do("redlock run x sleep 2 && redlock run x redlock list | grep -q '^x '")
			do("redlock run x sh -c 'redlock break x; sleep 10'; test $? = 79")
			do("test $(redlock doctor | sed '1,/^$/d' | wc -l) = 4")
			// A quarantine also ends, with complete token counters.
			redisDo(t, servers[2].URL(), "FLUSHALL")
			do("redlock run x sh -c 'until redlock doctor; do sleep 0.5; done'")
		})
	}
}

// The user from the configuration file has the same permissions, and no other user can log in.
func TestOperationsUserInTheFile(t *testing.T) {
	t.Parallel()
	text := block(t, "docs/operations.md", "conf", "user default")
	_, rest, _ := strings.Cut(block(t, "docs/operations.md", "", "ACL SETUSER"), ">PASSWORD ")
	text = strings.Replace(text, "…", rest, 1)
	var args []string
	for line := range strings.Lines(strings.Replace(text, "PASSWORD", "pw", 1)) {
		words := strings.Fields(line)
		args = append(append(args, "--"+words[0]), words[1:]...)
	}
	var urls []string
	for _, s := range startRedis(t, 3, args...) {
		if got := redisDo(t, s.URL(), "PING"); !strings.HasPrefix(got, "-NOAUTH") {
			t.Errorf("PING without a login returned %q, want -NOAUTH", got)
		}
		urls = append(urls, strings.Replace(s.URL(), "//", "//redlock:pw@", 1))
	}
	shell(t, configDir(t, urls), "redlock init --force && redlock run x true && test $(redlock doctor | sed '1,/^$/d' | wc -l) = 4").WantExit(0)
}

// Servers that are set up as the manual describes are healthy.
func TestOperationsServers(t *testing.T) {
	t.Parallel()
	var urls []string
	for range 3 {
		var args []string
		for line := range strings.Lines(block(t, "docs/redis.md", "conf", "noeviction")) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			args = append(args, "--"+name, strings.Trim(value, `"`))
		}
		urls = append(urls, startRedis(t, 1, append(args, "--maxmemory", "20mb")...)[0].URL())
	}
	dir := configDir(t, urls)
	shell(t, dir, "redlock init --force && test $(redlock doctor | sed '1,/^$/d' | wc -l) = 4").WantExit(0)
}

// TestOperationsRestart: the line ends when all nodes vote again.
func TestOperationsRestart(t *testing.T) {
	t.Parallel()
	servers := startRedis(t, 3)
	urls := urlsOf(servers)
	dir := configDir(t, urls)
	shell(t, dir, "redlock init --force").WantExit(0)
	if err := servers[1].Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	shell(t, dir, "redlock doctor").WantExit(1)
	shell(t, dir, block(t, "docs/operations.md", "sh", "rolling-restart")).WantExit(0)
	shell(t, dir, "redlock doctor").WantExit(0)
}

// TestOperationsReplace: a node with the old list refuses the new one, until it has
// been changed.
func TestOperationsReplace(t *testing.T) {
	t.Parallel()
	urls := ownServers(t, 4)
	dir := configDir(t, urls[:3])
	shell(t, dir, "redlock init --force && redlock run x true").WantExit(0)
	newer := "--nodes=" + strings.Join(urls[1:], ",")
	shell(t, dir, "redlock doctor "+newer).WantExit(78)
	shell(t, dir, block(t, "docs/operations.md", "sh", "NEW_LIST"),
		"NEW_LIST="+strings.Join(urls[1:], ","), "LEFT_BEHIND="+urls[0]).WantExit(0)
	shell(t, dir, "redlock doctor "+newer).WantExit(69) // in quarantine, all of them
	shell(t, dir, "redlock run "+newer+" x true && until redlock doctor "+newer+"; do redlock run "+newer+" x true; done").WantExit(0)
}

// The blocks of shell are valid as they stand.
func TestOperationsShell(t *testing.T) {
	t.Parallel()
	for _, with := range []string{"rolling-restart", "NEW_LIST"} {
		if out, err := exec.Command("sh", "-n", "-c", block(t, "docs/operations.md", "sh", with)).CombinedOutput(); err != nil {
			t.Errorf("sh -n returned %v for the block with %s, want valid syntax: %s", err, with, out)
		}
	}
}
