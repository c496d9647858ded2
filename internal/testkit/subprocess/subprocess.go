// Package subprocess, for Redlock's own tests, runs a program that a test can freeze and kill, such as
// a client of a lock.
//
// The process is in a group of its own, so ^C does not reach it. On Linux it dies with the process that
// started it, even while it is frozen.
package subprocess

import (
	"os"

	"example.com/redlock/internal/testkit/internal/child"
	"example.com/redlock/internal/testkit/netns"
)

// Process is a running program. Its methods Pid, Freeze, Thaw and Kill are safe for concurrent use.
type Process struct{ *child.Process }

// Start starts a program without arguments. It gets this process's standard error, and its
// environment with env added.
func Start(program string, env []string, stdin, stdout *os.File) (Process, error) {
	return StartOn(nil, program, env, stdin, stdout)
}

// StartOn is Start on a host of a network.
func StartOn(host *netns.Host, program string, env []string, stdin, stdout *os.File) (Process, error) {
	line := host.Command(program)
	cmd := child.Command(line[0], line[1:]...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdin = stdin
	cmd.Stdout = stdout
	cmd.Stderr = os.Stderr
	p, err := child.Spawn(cmd)
	return Process{p}, err
}
