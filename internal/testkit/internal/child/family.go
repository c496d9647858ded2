package child

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// A signal to the process group does not reach the children of PostgreSQL, because each begins
// a session of its own. So they are looked up in /proc. Other systems than Linux show none.

// signalChildren freezes the server, and sends a signal to its children. It returns when each is
// dead or in one of the states. A frozen server neither starts nor reaps a child, so no child is
// missed and no process id passes to a stranger.
func (p *process) signalChildren(sig os.Signal, states string) {
	if !p.forks || p.cmd.Process.Signal(sigFreeze) != nil {
		return
	}
	awaitState(p.cmd.Process.Pid, frozen)
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, _ := strconv.Atoi(entry.Name())
		if _, parent := status(pid); parent != p.cmd.Process.Pid {
			continue
		}
		if kid, err := os.FindProcess(pid); err == nil {
			if kid.Signal(sig) == nil {
				awaitState(pid, states)
			}
			_ = kid.Release()
		}
	}
}

// These are the letters by which /proc shows the states of a process.
const (
	running = "RSD"
	frozen  = "Tt"
	dead    = "ZX"
)

// awaitState waits until a process is dead or in one of the states, for stopTimeout at most.
func awaitState(pid int, states string) {
	end := time.Now().Add(stopTimeout)
	for time.Now().Before(end) {
		if state, _ := status(pid); strings.ContainsAny(state, states+dead) {
			return
		}
		time.Sleep(pollInterval)
	}
}

// status returns the state and the parent of a process. One that does not exist is dead.
func status(pid int) (state string, parent int) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	afterName := text[bytes.LastIndexByte(text, ')')+1:]
	if _, err := fmt.Sscan(string(afterName), &state, &parent); err != nil {
		return dead, 0
	}
	return state, parent
}
