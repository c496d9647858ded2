package netns

import (
	"errors"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

func newNamespace() (ns namespace, err error) {
	err = away(func() error { return os.NewSyscallError("unshare", unix.Unshare(unix.CLONE_NEWNET)) }, func() (err error) {
		ns, err = current()
		return err
	})
	return ns, err
}

// do calls f on a thread in the namespace. The sockets that f opens stay there.
func (ns namespace) do(f func() error) error { return away(ns.enter, f) }

func (ns namespace) enter() error {
	return os.NewSyscallError("setns", unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET))
}

// current opens the namespace of this thread.
func current() (namespace, error) {
	file, err := os.Open("/proc/thread-self/ns/net")
	return namespace{file}, err
}

// away calls f on a thread that leave has moved to another namespace, and moves the thread back.
func away(leave, f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := current()
	if err != nil {
		return err
	}
	defer home.Close()
	if err := leave(); err != nil {
		return err
	}
	defer func() {
		if err := home.enter(); err != nil {
			// Any goroutine could get this thread, and would use the wrong network.
			panic(errors.Join(errors.New("netns: a thread cannot return to its namespace"), err))
		}
	}()
	return f()
}
