package integration

import (
	"bufio"
	"errors"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/subprocess"
)

// longestSilence is how long a test waits for another process to print.
const longestSilence = 3 * patience

// spawn starts another process and returns what it prints. It outlives neither the test nor
// this process.
func (rs *redisServers) spawn(role string, env ...string) (subprocess.Process, *bufio.Reader) {
	rs.T.Helper()
	return rs.spawnWith(os.Stdin, role, env...)
}

// spawnFed is spawn with an input for the process, which is to end when that does.
func (rs *redisServers) spawnFed(role string, env ...string) (io.Closer, *bufio.Reader) {
	rs.T.Helper()
	r, w := pipe(rs.T)
	_, out := rs.spawnWith(r, role, env...)
	return w, out
}

func (rs *redisServers) spawnWith(in *os.File, role string, env ...string) (subprocess.Process, *bufio.Reader) {
	rs.T.Helper()
	self, err := os.Executable()
	if err != nil {
		rs.T.Fatal(err)
	}
	env = append([]string{roleEnv + "=" + role, nodesEnv + "=" + strings.Join(rs.URLs(), ",")}, env...)
	r, w := pipe(rs.T)
	p, err := subprocess.Start(self, env, in, w)
	if err != nil {
		rs.T.Fatal(err)
	}
	_ = w.Close() // the output ends when the process does
	rs.T.Cleanup(func() { kill(p) })
	return p, bufio.NewReader(output{rs.T, p, r})
}

// pipe returns a pipe that is closed with the test.
func pipe(t testing.TB) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = r.Close()
		_ = w.Close()
	})
	return r, w
}

// output reads what a process prints. A process that hangs fails its own test and shows its
// stacks. Otherwise the whole package would wait for its time limit.
type output struct {
	t       testing.TB
	process subprocess.Process
	pipe    *os.File
}

func (o output) Read(b []byte) (int, error) {
	if err := o.pipe.SetReadDeadline(time.Now().Add(longestSilence)); err != nil {
		return 0, err
	}
	n, err := o.pipe.Read(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		o.t.Errorf("process %d has printed nothing for %v", o.process.Pid(), longestSilence)
		_ = syscall.Kill(o.process.Pid(), syscall.SIGQUIT)
		_ = o.pipe.SetReadDeadline(time.Now().Add(patience))
		_, _ = io.Copy(io.Discard, o.pipe) // until it has written its stacks and ended
	}
	return n, err
}

func signalTo(t testing.TB, p subprocess.Process, s syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(p.Pid(), s); err != nil {
		t.Fatal(err)
	}
}

// stop stops a process of ours, and returns when all its threads stand still: for a
// moment they still run, and read what comes. Freeze waits only for the first thread.
func stop(t testing.TB, p subprocess.Process) {
	t.Helper()
	signalTo(t, p, syscall.SIGSTOP)
	var status syscall.WaitStatus
	if _, err := syscall.Wait4(p.Pid(), &status, syscall.WUNTRACED, nil); err != nil || !status.Stopped() {
		t.Fatalf("not stopped: %v, %v", status, err)
	}
}

// kill returns when the process is gone. It may have ended by itself before.
func kill(p subprocess.Process) { _ = p.Kill() }

func readLine(t testing.TB, r *bufio.Reader) string {
	t.Helper()
	text, err := r.ReadString('\n')
	if err != nil {
		t.Fatalf("other process: %q, %v", text, err)
	}
	return strings.TrimSpace(text)
}
