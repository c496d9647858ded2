// Package cliproc runs the redlock command in tests and reads what it prints. The command's own
// tests and those of released versions share it.
package cliproc

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/testaid"
)

// Patience is how long a test waits for something that should happen at once, on a busy machine.
const Patience = 20 * time.Second

// Process is a command that a test has started. Its methods fail that test.
type Process struct {
	t      *testing.T
	Cmd    *exec.Cmd
	Stdout *bufio.Reader
	Stderr *testaid.Buffer
	Done   chan struct{} // closed when the process has ended
}

// Start starts cmd, and kills it at the end of the test if it still runs. Its standard error goes
// to stderr, or to Process.Stderr if that is nil.
func Start(t *testing.T, cmd *exec.Cmd, stderr *os.File) *Process {
	t.Helper()
	p := &Process{t: t, Cmd: cmd, Stderr: &testaid.Buffer{}, Done: make(chan struct{})}
	cmd.Stderr = p.Stderr
	if stderr != nil {
		cmd.Stderr = stderr
	}
	// A pipe of our own: that of exec would be closed by Wait before it is read.
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout = w
	p.Stdout = bufio.NewReader(r)
	// A command that outlives redlock keeps stderr open.
	cmd.WaitDelay = 2 * time.Second
	err = cmd.Start()
	w.Close()
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = cmd.Wait()
		close(p.Done)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-p.Done
		r.Close()
		if t.Failed() {
			t.Logf("stderr of %q:\n%s", cmd.Args[1:], p.Stderr)
		}
	})
	return p
}

// Line returns the next line that the process, or its command, prints.
func (p *Process) Line() string {
	p.t.Helper()
	type read struct {
		line string
		err  error
	}
	lines := make(chan read, 1)
	go func() {
		line, err := p.Stdout.ReadString('\n')
		lines <- read{strings.TrimSuffix(line, "\n"), err}
	}()
	select {
	case r := <-lines:
		if r.err != nil {
			p.t.Fatalf("no line on stdout: %v; stderr:\n%s", r.err, p.Stderr)
		}
		return r.line
	case <-time.After(Patience):
		p.t.Fatalf("no line on stdout within %v; stderr:\n%s", Patience, p.Stderr)
		return ""
	}
}

// Ended reports whether the process has ended.
func (p *Process) Ended() bool {
	select {
	case <-p.Done:
		return true
	default:
		return false
	}
}

// Wait waits for the process to end, and returns its exit code.
func (p *Process) Wait() int {
	p.t.Helper()
	select {
	case <-p.Done:
		return p.Cmd.ProcessState.ExitCode()
	case <-time.After(Patience):
		p.t.Fatalf("%q still runs after %v; stderr:\n%s", p.Cmd.Args[1:], Patience, p.Stderr)
		return -1
	}
}

// WantExit waits for the process to end with the given code.
func (p *Process) WantExit(code int) {
	p.t.Helper()
	if got := p.Wait(); got != code {
		p.t.Fatalf("%q: exit %d, want %d; stderr:\n%s", p.Cmd.Args[1:], got, code, p.Stderr)
	}
}

// Rest returns what is left on stdout.
func (p *Process) Rest() string {
	b, _ := io.ReadAll(p.Stdout)
	return string(b)
}

// Signal sends sig to the process.
func (p *Process) Signal(sig os.Signal) {
	p.t.Helper()
	if err := p.Cmd.Process.Signal(sig); err != nil {
		p.t.Fatal(err)
	}
}

// AwaitStderr waits until the process has written text to its standard error.
func (p *Process) AwaitStderr(text string) {
	p.t.Helper()
	p.await("the message "+text, func() bool { return strings.Contains(p.Stderr.String(), text) })
}

// await polls until done returns true. Unlike package await, it shows what the process has written if it gives up.
func (p *Process) await(what string, done func() bool) {
	p.t.Helper()
	deadline := time.Now().Add(Patience)
	for !done() {
		if time.Now().After(deadline) {
			p.t.Fatalf("%s did not come within %v; stderr:\n%s", what, Patience, p.Stderr)
		}
		time.Sleep(5 * time.Millisecond)
	}
}
