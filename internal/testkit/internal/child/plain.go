package child

import (
	"fmt"
	"os/exec"
	"syscall"
)

// Process is a child that is no server: it has no port, and is not restarted. Its methods may be
// called from any goroutine.
type Process struct{ proc *process }

// Spawn starts a command from this package's Command.
func Spawn(cmd *exec.Cmd) (*Process, error) {
	proc, err := spawn(cmd, false)
	if err != nil {
		return nil, err
	}
	return &Process{proc}, nil
}

// Freeze stops the process without its noticing, and returns when it stands still.
func (p *Process) Freeze() error {
	if err := p.proc.signal(sigFreeze, frozen); err != nil {
		return err
	}
	awaitState(p.proc.cmd.Process.Pid, frozen)
	return nil
}

// Thaw lets a frozen process go on.
func (p *Process) Thaw() error { return p.proc.signal(sigThaw, running) }

// Kill ends the process, and returns when it is gone. It is an error if the process had exited, or
// died of another signal, so that a crash is not overlooked. Killing twice is fine.
func (p *Process) Kill() error {
	if err := p.proc.kill(); err != nil {
		return err
	}
	state := p.proc.cmd.ProcessState
	if status, _ := state.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGKILL {
		return fmt.Errorf("process %d had ended by itself: %v", p.Pid(), state)
	}
	return nil
}

// Pid returns the process id.
func (p *Process) Pid() int { return p.proc.cmd.Process.Pid }
