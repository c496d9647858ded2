//go:build linux

package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/testkit/certs"
)

// TestReleasedOnEveryStore tries what the users of 62b49af have: their data, a program, a script,
// and clients that they have not replaced yet. The parts share a server, which is costly to start.
func TestReleasedOnEveryStore(t *testing.T) {
	program := filepath.Join(t.TempDir(), "program")
	if err := cliproc.Build(secondRelease+"/program", program); err != nil {
		t.Fatal(err)
	}
	old := buildOld(t, secondRelease)
	t.Parallel()
	t.Run("restart", func(t *testing.T) { restartUnderBoth(t, old) })
	for name, restore := range restorers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := restore(t, secondRelease+"/stored/"+name)
			t.Run("stored", func(t *testing.T) { s.opensStored(t, secondRelease+"/stored/"+name) })
			if s.isRedis() { // the restored nodes wait for the disk at each write
				s = startRedis(t)
			}
			t.Run("program", func(t *testing.T) { s.runsProgram(t, program) })
			t.Run("script", s.runsScript)
			t.Run("beside", func(t *testing.T) {
				skipWithout(t, old)
				t.Run("old first", func(t *testing.T) { s.servesBoth(t, old, binary) })
				t.Run("new first", func(t *testing.T) { s.servesBoth(t, binary, old) })
				if s.isPostgres() {
					t.Run("schema", func(t *testing.T) { s.upgradesSchema(t, old) })
				}
			})
		})
	}
}

// newNamespace returns a namespace that no other test uses.
func newNamespace() string { return fmt.Sprintf("released%d", lockNames.Add(1)) }

func (s served) runsProgram(t *testing.T, program string) {
	cmd := exec.CommandContext(t.Context(), program, newNamespace(), s.url)
	cmd.Env = []string{cliproc.ExitAtOnce}
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "ok\n" {
		t.Errorf("%v\n%s", err, out)
	}
}

func (s served) runsScript(t *testing.T) {
	ca, until := certs.New(t), time.Now().Add(time.Hour)
	pair := ca.Issue(t, until, "127.0.0.1")
	front, _ := cliproc.BehindTLS(t, strings.Split(s.url, ",")[0], s.addr, pair.Cert, pair.Key, ca.Pool(t))
	store := s.url
	if s.isRedis() {
		store = cliproc.FreePorts()
	}
	env := slices.Concat(s.settings(newNamespace()), []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + t.TempDir(), "REDLOCK_NODES="})
	runScript(t, env, secondRelease+"/cli.sh", binary, store, front, ca.File, pair.Cert, pair.Key)
}
