// Package proctest has helpers for tests that look at processes on Linux. Only tests import it.
//
// Its one file is proctest_linux.go.
package proctest

import (
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"unsafe"
)

// BlockInKernel blocks in vfork(2) until standard input ends. Until then it reacts to no signal except KILL.
//
//go:norace
func BlockInKernel() {
	signal.Ignore(syscall.SIGCHLD) // it would wake another thread
	var input byte
	child, _, _ := syscall.RawSyscall6(syscall.SYS_CLONE, syscall.CLONE_VFORK|uintptr(syscall.SIGCHLD), 0, 0, 0, 0, 0)
	if child == 0 {
		syscall.RawSyscall(syscall.SYS_READ, 0, uintptr(unsafe.Pointer(&input)), 1)
		syscall.RawSyscall(syscall.SYS_EXIT_GROUP, 0, 0, 0)
	}
}

// Children returns the ids of the children of a process.
func Children(pid int) []int {
	var children []int
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		id, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		status, _ := os.ReadFile("/proc/" + entry.Name() + "/status")
		if strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", pid)) {
			children = append(children, id)
		}
	}
	return children
}

// InVfork reports whether a process that calls BlockInKernel has made its child.
func InVfork(pid int) bool { return len(Children(pid)) > 0 }
