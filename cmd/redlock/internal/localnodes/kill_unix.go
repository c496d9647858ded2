//go:build unix

package localnodes

import (
	"os"
	"syscall"
)

// kill ends the whole process group, because redis-server may be a script that has started the real server.
func kill(p *os.Process) error { return syscall.Kill(-p.Pid, syscall.SIGKILL) }
