package child

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"
)

const (
	// An orderly stop of an idle server takes milliseconds, and longer while it
	// saves; after this it is killed.
	stopTimeout = 5 * time.Second
	// pollInterval is the time between two looks at a process.
	pollInterval = 2 * time.Millisecond
)

// Command is exec.Command for a process that has a group of its own and dies with this one.
func Command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.SysProcAttr = sysProcAttr()
	return cmd
}

// EnvWithout returns the environment of this process, less the variables that begin with a prefix.
func EnvWithout(prefixes ...string) []string {
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
	})
}

// process is a started command and the news of its end.
type process struct {
	cmd    *exec.Cmd
	forks  bool          // as in Program
	exited chan struct{} // closed once the process is gone and reaped
}

// spawn starts cmd so that it dies with this process.
//
// The kernel ties that death to the thread that started the command, not to the
// process, and the runtime ends threads as it likes. So the goroutine that
// starts the command keeps its thread until the command has ended.
func spawn(cmd *exec.Cmd, forks bool) (*process, error) {
	p := &process{cmd: cmd, forks: forks, exited: make(chan struct{})}
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			_ = cmd.Wait() // how it ended is in its log
			close(p.exited)
		}
	}()
	return p, <-started
}

// await returns nil once the server is ready. It looks less often the longer that takes, so that
// it leaves the processor to a server that starts slowly.
func (p *process) await(ctx context.Context, ready func(context.Context, int) (bool, error)) error {
	for began := time.Now(); ; {
		if ok, err := ready(ctx, p.cmd.Process.Pid); ok || err != nil {
			return err
		}
		select {
		case <-p.exited:
			return errors.New("the server ended at once")
		case <-ctx.Done():
			return fmt.Errorf("no answer from the server: %w", context.Cause(ctx))
		case <-time.After(pollInterval + min(time.Since(began), time.Second)/32):
		}
	}
}

// signal sends a signal, which leads to one of the states, to all processes of the server.
func (p *process) signal(sig os.Signal, states string) error {
	p.signalChildren(sig, states)
	return p.cmd.Process.Signal(sig)
}

func (p *process) kill() error {
	if err := p.signal(os.Kill, dead); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-p.exited
	return nil
}

// terminate asks the process to end and kills it if it does not.
func (p *process) terminate(quit os.Signal) error {
	// A frozen process notices the request only when it is thawed.
	if p.signal(sigThaw, running) != nil || p.cmd.Process.Signal(quit) != nil {
		return p.kill()
	}
	patience := time.NewTimer(stopTimeout)
	defer patience.Stop()
	select {
	case <-p.exited:
		return nil
	case <-patience.C:
		return p.kill()
	}
}
