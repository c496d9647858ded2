//go:build unix

package supervise

import (
	"cmp"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// noticeDelay is how long background jobs may run before we say that we wait for them. Many end just after the command,
// as the tee of "exec > >(tee log)" does, and cron would mail a message about them after every run.
const noticeDelay = time.Second

// attachedWait is the wait for the processes that the command has left, and that have not detached. The kernel does
// not announce a new session, so we poll. The zero attachedWait never fires.
type attachedWait struct {
	due   <-chan time.Time
	began time.Time
	// known were attached at the last scan. We watch them alone while one is left, because a scan reads all of /proc.
	known     []process
	announced bool
}

// awaitAttached begins the wait.
func (s *Supervisor) awaitAttached() {
	s.attached = attachedWait{due: time.After(0), began: time.Now()}
}

// checkAttached reports whether only daemons are left. If no process can be seen at all, only the guardian can end
// the wait.
func (s *Supervisor) checkAttached() (done bool) {
	w := &s.attached
	for len(w.known) > 0 && !s.isAttached(w.known[0]) {
		w.known = w.known[1:]
	}
	if len(w.known) == 0 {
		all := s.child.membersTwice()
		seen := len(all) > 0
		w.known = slices.DeleteFunc(all, s.hasDetached)
		if seen && len(w.known) == 0 && !s.child.groupHasWork() {
			return true
		}
	}
	waited := time.Since(w.began)
	if waited >= noticeDelay && !w.announced {
		w.announced = true
		log := s.job.Log
		if len(w.known) > 0 {
			now, _ := w.known[0].reread() // at the scan, it may still have had the name of its shell
			log = log.With("pid", w.known[0].pid, "process", cmp.Or(now.name, w.known[0].name))
		}
		log.Warn("background", "because", "the lock is held until the command's background jobs have exited; pass -o to release it without them")
	}
	w.due = time.After(min(max(waited, pollInterval), wakeInterval))
	return false
}

// isAttached reports whether was still lives, and has not detached since.
func (s *Supervisor) isAttached(was process) bool {
	p, ok := was.reread()
	return ok && !p.ended() && !s.hasDetached(p)
}

// hasDetached reports whether p is in neither our session nor one that the command has started for itself.
func (s *Supervisor) hasDetached(p process) bool {
	ours, _ := unix.Getsid(0)
	return p.session != ours && p.session != s.child.pid
}
