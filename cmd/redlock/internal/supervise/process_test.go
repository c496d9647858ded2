//go:build linux

package supervise

import (
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"example.com/redlock/cmd/redlock/internal/proctest"
	"example.com/redlock/internal/testkit/await"
)

// A process handles STOP only when it leaves the kernel. If it were treated as continued until then, ^Z would undo
// itself.
func TestAPendingStopDoesNotCountAsContinued(t *testing.T) {
	t.Parallel()
	cmd := exec.Command(os.Args[0])
	// A signal of the runtime's would make the kernel choose another thread for STOP.
	cmd.Env = []string{helperEnv + "=vfork", "GODEBUG=asyncpreemptoff=1"}
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	pid := cmd.Process.Pid
	self, _ := readProcess(pid)
	await.True(t, patience, "it waits for its child", func() bool { return proctest.InVfork(pid) })
	others := slices.DeleteFunc(self.threads(), func(thread process) bool { return thread.pid == pid })

	_ = syscall.Kill(pid, syscall.SIGSTOP)
	if continued(self) {
		t.Error("it passes for continued while STOP is pending")
	}
	_ = syscall.Kill(pid, syscall.SIGCONT)
	await.True(t, patience, "CONT is noticed", func() bool { return continued(self) })
	_ = syscall.Tgkill(pid, others[0].pid, syscall.SIGSTOP)
	await.True(t, patience, "the stop of another thread counts", func() bool { return !continued(self) })
}

// An exiting process ignores STOP. If it were treated as continued, ^Z would undo itself.
func TestIsExiting(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, flags, pending string
		want                 bool
	}{
		{"at work", "4194304", "0", false},
		{"TERM is pending", "4194304", "16384", false},
		{"frees its memory", "4194308", "0", true},
		{"dumps core", "12584448", "0", true},
		{"another thread has called exit", "4194368", "256", true},
	} {
		if got := isExiting(c.flags, c.pending); got != c.want {
			t.Errorf("%s: isExiting() = %t, want %t", c.name, got, c.want)
		}
	}
}
