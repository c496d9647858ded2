//go:build linux

package main

import (
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"example.com/redlock/cmd/redlock/internal/proctest"
)

// /proc shows the state of a process's first thread. Only init is sure to run on that.
func init() {
	if kind := os.Getenv(helperEnv); kind == "vfork" || kind == "headless" {
		runtime.LockOSThread()
	}
}

// runHelper is what the test binary does as a command under redlock.
func runHelper(kind string) {
	switch kind {
	case "beat":
		writeHeartbeats(os.Getenv("CLI_TEST_FILE"))
	case "until":
		runUntilExists(os.Getenv("CLI_TEST_FILE"))
	case "hop":
		forkAndExit()
	case "daemon":
		forkDaemon()
	case "vfork":
		proctest.BlockInKernel()
	case "headless": // as after pthread_exit(3) in main
		go runUntilExists(os.Getenv("CLI_TEST_FILE"))
		syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0)
	case "root": // a program with the setuid bit, as sudo is
		if err := syscall.Setuid(0); err != nil {
			fmt.Println("not root")
			return
		}
		runUntilExists(os.Getenv("CLI_TEST_FILE"))
	default:
		fmt.Fprintln(os.Stderr, "no such helper:", kind)
		os.Exit(2)
	}
}

// runUntilExists runs until the file at path exists.
func runUntilExists(path string) {
	fmt.Println(os.Getpid())
	for range time.Tick(10 * time.Millisecond) {
		if _, err := os.Stat(path); err == nil {
			os.Exit(5)
		}
	}
}

// writeHeartbeats writes the time to a file every few milliseconds, and records but otherwise ignores TERM.
func writeHeartbeats(path string) {
	f, err := os.Create(path)
	if err != nil {
		panic(err)
	}
	term := make(chan os.Signal, 1)
	signal.Notify(term, syscall.SIGTERM)
	fmt.Println(os.Getpid())
	for {
		select {
		case <-term:
			fmt.Fprintf(f, "term %d\n", time.Now().UnixNano())
		case <-time.After(2 * time.Millisecond):
			fmt.Fprintf(f, "beat %d\n", time.Now().UnixNano())
		}
	}
}

// forkAndExit forks and ends, over and over, in one process group: no process of it lives for longer
// than a moment. It calls nothing but the kernel, as the child has no other threads.
//
//go:norace
func forkAndExit() {
	signal.Ignore(syscall.SIGTERM)
	fmt.Println("hops")
	moment := syscall.Timespec{Nsec: 100_000}
	for range 100_000 {
		child, _, _ := syscall.RawSyscall6(syscall.SYS_CLONE, uintptr(syscall.SIGCHLD), 0, 0, 0, 0, 0)
		if child != 0 {
			syscall.RawSyscall(syscall.SYS_EXIT_GROUP, 0, 0, 0)
		}
		syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&moment)), 0, 0)
	}
}

// forkDaemon prints the id of a child that starts a session, closes standard error and sleeps for a minute.
//
//go:norace
func forkDaemon() {
	minute := syscall.Timespec{Sec: 60}
	child, _, _ := syscall.RawSyscall6(syscall.SYS_CLONE, uintptr(syscall.SIGCHLD), 0, 0, 0, 0, 0)
	if child == 0 {
		syscall.RawSyscall(syscall.SYS_SETSID, 0, 0, 0)
		syscall.RawSyscall(syscall.SYS_CLOSE, 2, 0, 0)
		syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&minute)), 0, 0)
		syscall.RawSyscall(syscall.SYS_EXIT_GROUP, 0, 0, 0)
	}
	fmt.Println(child)
}
