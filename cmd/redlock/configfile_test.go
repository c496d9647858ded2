//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestConfigInInaccessibleDirs(t *testing.T) {
	t.Parallel()
	dir, start := unreadable(t)
	home := filepath.Join(dir, "home")
	if err := os.Mkdir(home, 0o700); err != nil {
		t.Fatal(err)
	}
	if os.Geteuid() == 0 {
		if err := os.Chown(home, unusedID, unusedID); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name, setup, says string
		code              int
	}{
		{"in it", "cd closed", "", 0},
		{"below it", "cd closed/open", "nonsense", 78},
		{"a link into it", "ln -s closed/open/redlock.yaml .", "you may not read", 78},
	} {
		script := `cd home; umask 077; mkdir -p closed/open; echo 'nonsense: 1' >closed/open/redlock.yaml
			trap 'chmod 700 "$0/home/closed"' EXIT; ` + c.setup + `; chmod 0 "$0/home/closed"; "$0/redlock" init --print-sql >/dev/null`
		// The outer redlock only starts the shell as the user that the folder is closed to.
		p := start([]string{"REDLOCK_NODES="}, "run", "--demo", "n", "sh", "-c", script, dir)
		if code := p.Wait(); code != c.code || !strings.Contains(p.Stderr.String(), c.says) {
			t.Errorf("%s: exit code %d with %q, want %d with %q", c.name, code, p.Stderr, c.code, c.says)
		}
	}
}
