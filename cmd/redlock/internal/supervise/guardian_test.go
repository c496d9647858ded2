//go:build linux

package supervise

import (
	"math"
	"os"
	"os/exec"
	"os/signal"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"golang.org/x/sys/unix"
)

// newLink returns our side of a link to a guardian, and the guardian's.
func newLink(t *testing.T) (c *child, theirs *os.File) {
	t.Helper()
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.SetNonblock(ends[0], true); err != nil {
		t.Fatal(err)
	}
	c = &child{link: os.NewFile(uintptr(ends[0]), "guardian"), reports: make(chan report, 2)}
	return c, os.NewFile(uintptr(ends[1]), "redlock")
}

// startGuardian returns our side of a guardian that waits for its request.
func startGuardian(t *testing.T) *child {
	t.Helper()
	c, theirs := newLink(t)
	defer theirs.Close()
	cmd := exec.Command(os.Args[0])
	cmd.Args = []string{guardianName, "3"}
	cmd.Env = append(os.Environ(), exitAtOnce)
	cmd.ExtraFiles = []*os.File{theirs}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.link.Close() // which ends the guardian, and what it has started
		_ = cmd.Wait()
	})
	c.guardian = cmd.Process.Pid
	return c
}

// startScript makes a guardian run a shell script, and returns our side of it.
func startScript(t *testing.T, script string, until int64) *child {
	t.Helper()
	c := startGuardian(t)
	c.expect(t, reportReady)
	if err := (startRequest{path: "/bin/sh", args: []string{"sh", "-c", script}, deadline: until}).write(c.link); err != nil {
		t.Fatal(err)
	}
	return c
}

// expect returns the next report, which has to be of the given kind.
func (c *child) expect(t *testing.T, kind reportKind) report {
	t.Helper()
	_ = c.link.SetReadDeadline(time.Now().Add(patience))
	r, err := c.read()
	if err != nil || r.Kind != kind {
		t.Fatalf("%+v, %v, want %d", r, err, kind)
	}
	return r
}

func inAnHour() time.Time { return time.Now().Add(time.Hour) }

// Until the guardian has reported the command's start, a lost lock would go unnoticed.
func TestAGuardianThatIsStoppedAtTheStartIsContinued(t *testing.T) {
	t.Parallel()
	c := startGuardian(t)
	_ = unix.Kill(c.guardian, unix.SIGSTOP)
	defer unix.Kill(c.guardian, unix.SIGCONT)
	started := make(chan error, 1)
	go func() { started <- c.start(startRequest{path: "/bin/sh", args: []string{"sh", "-c", ""}}, inAnHour) }()
	await.True(t, patience, "the command has started", func() bool { return len(started) > 0 })
	if err := <-started; err != nil || c.pid == 0 {
		t.Fatalf("start returned %v with pid %d, want a running command", err, c.pid)
	}
	await.True(t, patience, "the command has ended", func() bool { return len(c.reports) > 0 })
}

// A guardian may be killed after it has started the command, and before it has said so. The
// supervisor then has to stop what is left, or the lock would be released beside it.
func TestAGuardianThatDiesSilentlyIsReported(t *testing.T) {
	t.Parallel()
	c, theirs := newLink(t)
	defer c.link.Close()
	c.guardian = math.MaxInt32 // no process has it
	go func() {
		defer theirs.Close()
		(&guardian{link: theirs}).report(report{Kind: reportReady})
		_, _ = readStartRequest(theirs)
	}()
	if err := c.start(startRequest{path: "p", args: []string{"p"}}, inAnHour); err != nil {
		t.Fatal(err)
	}
	await.True(t, patience, "a report", func() bool { return len(c.reports) > 0 })
	if r := <-c.reports; r.Kind != reportGuardianKilled {
		t.Errorf("got the report %+v, want reportGuardianKilled", r)
	}
}

// redlock may be suspended between acquiring the lock and starting the command, until another client has the lock.
func TestNothingStartsAfterTheLease(t *testing.T) {
	t.Parallel()
	if r := startScript(t, "exec sleep 1000", 1).expect(t, reportStartFailed); !r.Late {
		t.Errorf("got the report %+v, want Late", r)
	}
}

// redlock may be stopped before it has told the guardian anything but the request.
func TestTheRequestHasADeadline(t *testing.T) {
	t.Parallel()
	c := startScript(t, "exec sleep 1000", monotonicNow()+int64(3*time.Second))
	c.expect(t, reportStarted)
	if r := c.expect(t, reportEnded); !r.Late {
		t.Errorf("got the report %+v, want Late", r)
	}
}

// Under --wait-all the guardian may have to kill processes that the command has left behind.
// That must not look as if they had ended by themselves.
func TestLeftoversKilledAtTheDeadlineAreReportedAsLate(t *testing.T) {
	t.Parallel()
	c := startScript(t, "sleep 1000 &", monotonicNow()+int64(time.Hour))
	c.expect(t, reportStarted)
	if r := c.expect(t, reportEnded); !r.Left || r.Late {
		t.Errorf("got the report %+v, want Left and not Late", r)
	}
	c.guardUntil(time.Now())
	if r := c.expect(t, reportAllGone); !r.Late {
		t.Errorf("got the report %+v, want Late", r)
	}
}

// A stopped command may end just before redlock stops with it. Only the guardian can then continue redlock.
func TestARedlockThatStopsTooLateIsContinued(t *testing.T) {
	t.Parallel()
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, unix.SIGCONT)
	defer signal.Stop(continued)
	c := startScript(t, "kill -STOP $$", monotonicNow()+int64(time.Hour))
	pid := int(c.expect(t, reportStarted).PID)
	c.expect(t, reportStopped)
	_ = unix.Kill(pid, unix.SIGKILL)
	c.expect(t, reportEnded)
	c.send(controlSuspended)
	for range 2 { // the first may come before redlock has stopped
		await.True(t, patience, "CONT", func() bool { return len(continued) > 0 })
		<-continued
	}
}
