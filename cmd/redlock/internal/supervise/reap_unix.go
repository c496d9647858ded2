//go:build unix

package supervise

import (
	"os"
	"os/signal"
	"sync"

	"golang.org/x/sys/unix"
)

var reaping sync.Once

// ReapChildren reaps all children of this process from now on, so no other code can wait for a child. They include
// guardians, inherited children, and orphans adopted after a guardian exits or as process 1 of a container.
func ReapChildren() {
	reaping.Do(func() {
		// A blocking wait would not do: it fails while there is no child, and an orphan may come at any time.
		ended := make(chan os.Signal, 1)
		signal.Notify(ended, unix.SIGCHLD)
		go func() {
			for {
				reapEnded()
				<-ended
			}
		}()
	})
}

// reapEnded waits for all children that have ended, and reports whether others live.
func reapEnded() bool {
	for {
		pid, err := unix.Wait4(-1, nil, unix.WNOHANG, nil)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return false
		}
		if pid == 0 {
			return true
		}
	}
}
