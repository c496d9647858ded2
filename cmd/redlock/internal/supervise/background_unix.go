//go:build unix

package supervise

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// noticeDelay is how long background jobs may run before we say that we wait for them. Many end just after the command,
// as the tee of "exec > >(tee log)" does, and cron would mail a message about them after every run.
const noticeDelay = time.Second

// logBackgroundJobs says that we wait for background jobs, and names one if it can be seen.
func (s *Supervisor) logBackgroundJobs() {
	log := s.job.Log
	if jobs := slices.DeleteFunc(s.child.members(), s.child.hasDetached); len(jobs) > 0 {
		log = log.With("pid", jobs[0].pid, "process", jobs[0].name)
	}
	log.Warn("background", "because", "the lock is held until the command's background jobs have exited; pass -o to release it without them")
}

// awaitOnlyDaemons returns once all processes of the tree have detached. It does not return if it cannot see any
// process. The kernel does not announce a new session, so it polls.
func (t *processTree) awaitOnlyDaemons() {
	// known were attached at the last scan. We watch them alone while one is left, because a scan reads all of /proc.
	var known []process
	for interval := pollInterval; ; interval = min(2*interval, wakeInterval) {
		for len(known) > 0 && !t.isAttached(known[0]) {
			known = known[1:]
		}
		if len(known) == 0 {
			all := t.membersTwice()
			seen := len(all) > 0
			known = slices.DeleteFunc(all, t.hasDetached)
			if seen && len(known) == 0 && !t.groupHasWork() {
				return
			}
		}
		time.Sleep(interval)
	}
}

// isAttached reports whether was still lives, and has not detached since.
func (t *processTree) isAttached(was process) bool {
	p, ok := was.reread()
	return ok && !p.ended() && !t.hasDetached(p)
}

// hasDetached reports whether p is in neither our session nor one that the command has started for itself.
func (t *processTree) hasDetached(p process) bool {
	ours, _ := unix.Getsid(0)
	return p.session != ours && p.session != t.pid
}
