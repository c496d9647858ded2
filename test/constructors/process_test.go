//go:build linux

package constructors

import (
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// process is a running application. It is a process of its own because most loggers are global. Its output
// therefore has all that any library logs for this constructor, and nothing from the others.
type process struct {
	t      *testing.T
	stdin  io.Closer
	output testaid.Buffer
	exited chan struct{} // is closed once err is set
	err    error
}

// launching limits how many applications start at once, so that they do not starve those that hold locks.
var launching = make(chan struct{}, 3)

// startApplication returns when the application holds its locks and its waiters wait.
func startApplication(t *testing.T, task task) *process {
	t.Helper()
	launching <- struct{}{}
	defer func() { <-launching }()
	program, err := os.Executable()
	fixture.Must(t, err)
	encoded, err := json.Marshal(task)
	fixture.Must(t, err)
	p := &process{t: t, exited: make(chan struct{})}
	cmd := exec.CommandContext(t.Context(), program)
	cmd.Env = append(os.Environ(), taskVariable+"="+string(encoded))
	cmd.Stdout, cmd.Stderr = &p.output, &p.output
	p.stdin, err = cmd.StdinPipe()
	fixture.Must(t, err)
	fixture.Must(t, cmd.Start())
	go func() {
		p.err = cmd.Wait()
		close(p.exited)
	}()
	t.Cleanup(func() { <-p.exited })
	await.True(t, 2*fixture.Patience, "the application to hold its locks", func() bool {
		select {
		case <-p.exited:
			t.Fatalf("the application has not started (%v):\n%s", p.err, &p.output)
		default:
		}
		return strings.Contains(p.output.String(), holdingLine)
	})
	return p
}

// finish makes the application hand its locks to the waiters, close everything and exit. It has exited
// already if it has lost a lease.
func (p *process) finish() {
	p.t.Helper()
	_ = p.stdin.Close() // fails only if the application has exited
	select {
	case <-time.After(2 * fixture.Patience):
		p.t.Fatalf("the waiters are not served, or the application cannot close:\n%s", &p.output)
	case <-p.exited:
	}
	if p.err != nil {
		p.t.Fatalf("the application has failed (%v):\n%s", p.err, &p.output)
	}
}

// log returns what the application has logged since it began to create its Lockers.
func (p *process) log() string {
	_, log, _ := strings.Cut(p.output.String(), connectedLine)
	return strings.Replace(log, holdingLine, "", 1)
}
