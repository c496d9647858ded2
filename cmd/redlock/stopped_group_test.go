//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
)

// Stopping the group's leader suspends redlock, and therefore the renewals. The rest of the group must not keep
// working while another client holds the lock.
func TestStoppedLeaderStopsItsGroup(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	env := []string{helperEnv + "=until", "CLI_TEST_FILE=" + filepath.Join(t.TempDir(), "never")}
	p := startEnv(t, env, "run", "--ttl", shortTTL, lock, "sh", "-c", "echo $$; '"+os.Args[0]+"' & wait")
	leader, worker := number(t, p.Line()), number(t, p.Line())
	if err := syscall.Kill(leader, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	await.True(t, patience, "the worker has stopped", func() bool { return stopped(worker) })
	run(t, "run", lock, "true").want(t, 0, "")
	if alive(worker) && !stopped(worker) { // the guardian may have ended it first
		t.Error("the worker continued while another client held the lock")
	}
	_ = p.Cmd.Process.Signal(syscall.SIGCONT) // a guardian that has ended the worker also lets redlock exit
	p.WantExit(79)
	wantDead(t, worker)
}

// The command is stopped in time even if redlock's standard error is not being read.
func TestAReaderThatHangsDelaysNothing(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	fill(t, w)
	cmd := command(t, nil, "run", "-v", "--ttl", shortTTL, lock, "sh", "-c", "echo $$; while :; do sleep 0.05; done")
	child := number(t, cliproc.Start(t, cmd, w).Line())
	run(t, "break", "--now", lock).mustSucceed(t)
	await.True(t, patience, "the command is gone", func() bool { return !alive(child) })
}

// fill fills a pipe to the last byte.
func fill(t *testing.T, w *os.File) {
	t.Helper()
	fd := int(w.Fd()) // this makes it blocking
	if err := syscall.SetNonblock(fd, true); err != nil {
		t.Fatal(err)
	}
	for size := 1 << 16; size > 0; size /= 2 {
		for {
			if _, err := syscall.Write(fd, []byte(strings.Repeat("x", size))); err != nil {
				break
			}
		}
	}
	if err := syscall.SetNonblock(fd, false); err != nil {
		t.Fatal(err)
	}
}
