//go:build linux

package supervise

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/proctest"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/internal/testkit/await"
	"golang.org/x/sys/unix"
)

// helperConfig says what the helper "supervisor" runs, and under which lease.
type helperConfig struct {
	Script     string
	TTL        time.Duration // 0: an hour; the lease is never renewed
	Grace      time.Duration
	MaxHold    time.Duration
	Background Background
	KillMixed  bool
}

// fixedLease ends at its deadline.
type fixedLease struct {
	ctx      context.Context
	deadline time.Time
}

func (l fixedLease) Context() context.Context     { return l.ctx }
func (l fixedLease) Deadline() time.Time          { return l.deadline }
func (l fixedLease) Extend(context.Context) error { return nil }

// superviseScript is the helper "supervisor". It returns the exit code that redlock would have. The
// lease is lost when standard input ends.
func superviseScript(encoded string) int {
	var x helperConfig
	if err := json.Unmarshal([]byte(encoded), &x); err != nil {
		panic(err)
	}
	ctx, lose := context.WithCancelCause(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		lose(redlock.ErrLost)
	}()
	job := Job{
		Path:       "/bin/sh",
		Args:       []string{"sh", "-c", x.Script},
		Env:        os.Environ(),
		Lease:      fixedLease{ctx, time.Now().Add(cmp.Or(x.TTL, time.Hour))},
		Grace:      x.Grace,
		Background: x.Background,
		KillMixed:  x.KillMixed,
		Signals:    make(chan os.Signal, 16),
		IsReload:   func(sig os.Signal) bool { return sig == unix.SIGUSR1 },
		Log:        slog.New(slog.NewTextHandler(os.Stderr, nil)),
	}
	if x.MaxHold > 0 {
		job.StopAt = time.Now().Add(x.MaxHold)
	}
	signals.Notify(job.Signals, signals.Ending...)
	s, err := Start(job)
	if err != nil {
		return exit.Code(err)
	}
	defer s.Close()
	code, err := s.Wait()
	if err != nil {
		return exit.Code(err)
	}
	return code
}

// supervised is a running helper "supervisor".
type supervised struct {
	t     *testing.T
	cmd   *exec.Cmd
	lease io.Closer // closing it loses the lease
	// dir has the files "out" and "log".
	dir  string
	done chan struct{}
}

func startSupervised(t *testing.T, x helperConfig) *supervised {
	t.Helper()
	encoded, _ := json.Marshal(x)
	s := &supervised{t: t, cmd: exec.Command(os.Args[0], string(encoded)), dir: t.TempDir(), done: make(chan struct{})}
	s.cmd.Env = append(os.Environ(), helperEnv+"=supervisor", exitAtOnce)
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // away from the terminal of the test
	out, outErr := os.Create(filepath.Join(s.dir, "out"))
	log, logErr := os.Create(filepath.Join(s.dir, "log"))
	lease, leaseErr := s.cmd.StdinPipe()
	if err := errors.Join(outErr, logErr, leaseErr); err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	defer log.Close()
	s.cmd.Stdout, s.cmd.Stderr, s.lease = out, log, lease
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = s.cmd.Wait()
		close(s.done)
	}()
	t.Cleanup(func() {
		_ = s.cmd.Process.Kill()
		<-s.done
	})
	return s
}

func (s *supervised) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(s.dir, name))
	return string(text)
}

func (s *supervised) await(name, text string) {
	s.t.Helper()
	await.True(s.t, patience, name+" has "+text, func() bool { return strings.Contains(s.read(name), text) })
}

// pid returns the process id that the script prints first.
func (s *supervised) pid() int {
	s.t.Helper()
	s.await("out", "\n")
	pid, err := strconv.Atoi(strings.Fields(s.read("out"))[0])
	if err != nil {
		s.t.Fatal(err)
	}
	return pid
}

func (s *supervised) signal(sig unix.Signal) {
	s.t.Helper()
	if err := s.cmd.Process.Signal(sig); err != nil {
		s.t.Fatal(err)
	}
}

func (s *supervised) wantExit(code int) {
	s.t.Helper()
	select {
	case <-s.done:
	case <-time.After(patience):
		s.t.Fatalf("it still runs:\n%s", s.read("log"))
	}
	if got := s.cmd.ProcessState.ExitCode(); got != code {
		s.t.Fatalf("exit %d, want %d:\n%s", got, code, s.read("log"))
	}
}

func alive(pid int) bool {
	p, ok := readProcess(pid)
	return ok && !p.ended()
}

func isStopped(pid int) bool {
	p, _ := readProcess(pid)
	return p.stopped()
}

// stubbornWorker starts a worker in a session of its own. The worker ignores TERM, and prints its id.
const stubbornWorker = `setsid sh -c 'trap "" TERM; echo $$; exec sleep 1000' & wait`

func TestWaitReturnsTheExitCode(t *testing.T) {
	t.Parallel()
	for script, code := range map[string]int{"": 0, "exit 7": 7, "kill -KILL $$": 128 + 9} {
		startSupervised(t, helperConfig{Script: script}).wantExit(code)
	}
}

func TestALostLeaseEndsTheCommandByTERM(t *testing.T) {
	t.Parallel()
	s := startSupervised(t, helperConfig{Script: "echo $$; exec sleep 1000", Grace: time.Minute})
	pid := s.pid()
	s.lease.Close()
	s.wantExit(79)
	if alive(pid) || strings.Contains(s.read("log"), "killed") {
		t.Errorf("TERM has not ended it:\n%s", s.read("log"))
	}
}

func TestAWorkerThatIgnoresTERMIsKilled(t *testing.T) {
	t.Parallel()
	s := startSupervised(t, helperConfig{Script: stubbornWorker, Grace: 50 * time.Millisecond})
	worker := s.pid()
	s.lease.Close()
	s.wantExit(79)
	if alive(worker) || !strings.Contains(s.read("log"), "killed") {
		t.Errorf("KILL has not ended it:\n%s", s.read("log"))
	}
}

func TestTheCommandEndsWithALeaseThatIsNotRenewed(t *testing.T) {
	t.Parallel()
	startSupervised(t, helperConfig{Script: "exec sleep 1000", TTL: 500 * time.Millisecond, Grace: 100 * time.Millisecond}).wantExit(79)
}

func TestStopAtEndsTheCommand(t *testing.T) {
	t.Parallel()
	startSupervised(t, helperConfig{Script: "exec sleep 1000", MaxHold: time.Millisecond, Grace: time.Minute}).wantExit(124)
}

func TestSignalsArePassedOn(t *testing.T) {
	t.Parallel()
	const script = `trap "echo reloaded" USR1; trap "exit 3" TERM; sleep 1000 & echo $!; while :; do wait; done`
	s := startSupervised(t, helperConfig{Script: script, Grace: time.Second})
	worker := s.pid()
	s.signal(unix.SIGUSR1)
	s.await("out", "reloaded")
	if !alive(worker) {
		t.Error("the reload has reached the worker")
	}
	s.signal(unix.SIGTERM)
	s.wantExit(3)
	if alive(worker) {
		t.Error("the worker has outlived TERM")
	}
}

func TestTheBackgroundIsLeftOrAwaited(t *testing.T) {
	t.Parallel()
	for _, background := range []Background{LeaveBackground, AwaitBackground} {
		s := startSupervised(t, helperConfig{Script: "sleep 60 & echo $!; exit 5", Background: background})
		worker := s.pid()
		if background == AwaitBackground {
			s.await("log", "background")
		} else {
			s.wantExit(5)
		}
		if !alive(worker) {
			t.Fatalf("Background is %v: the worker was ended", background)
		}
		_ = unix.Kill(worker, unix.SIGKILL)
		s.wantExit(5)
	}
}

func TestTheGuardianKillsTheTreeOfADeadSupervisor(t *testing.T) {
	t.Parallel()
	for _, mixed := range []bool{false, true} {
		s := startSupervised(t, helperConfig{Script: stubbornWorker, KillMixed: mixed})
		worker := s.pid()
		s.signal(unix.SIGKILL)
		await.True(t, patience, "the worker has ended", func() bool { return !alive(worker) })
	}
}

// The grace is longer than the patience, so the worker must be killed as soon as the command has ended.
func TestKillMixedSparesTheWorkersUntilTheCommandEnds(t *testing.T) {
	t.Parallel()
	const script = `trap "echo draining" TERM; trap "exit 3" USR1
		sh -c 'trap "echo working" USR1; echo $$; sleep 1000 & while :; do wait; done' &
		while :; do wait; done`
	for code, end := range map[int]func(*supervised){
		3:  func(s *supervised) { s.signal(unix.SIGTERM) },
		79: func(s *supervised) { s.lease.Close() },
	} {
		s := startSupervised(t, helperConfig{Script: script, Grace: time.Minute, KillMixed: true})
		worker, _ := readProcess(s.pid())
		command, _ := readProcess(worker.parent)
		end(s)
		s.await("out", "draining")
		_ = worker.signal(unix.SIGUSR1)
		s.await("out", "working")
		_ = command.signal(unix.SIGUSR1)
		s.wantExit(code)
		if alive(worker.pid) {
			t.Error("the worker has outlived the command")
		}
	}
}

func TestTheSupervisorKillsTheTreeOfADeadGuardian(t *testing.T) {
	t.Parallel()
	s := startSupervised(t, helperConfig{Script: stubbornWorker})
	worker := s.pid()
	for _, guardian := range proctest.Children(s.cmd.Process.Pid) {
		_ = unix.Kill(guardian, unix.SIGKILL)
	}
	s.wantExit(exit.CodeInternal)
	if alive(worker) {
		t.Error("the worker has survived")
	}
}

func TestTheTreeStopsAndContinuesWithTheSupervisor(t *testing.T) {
	t.Parallel()
	s := startSupervised(t, helperConfig{Script: stubbornWorker})
	worker := s.pid()
	s.signal(unix.SIGTSTP)
	await.True(t, patience, "both have stopped", func() bool { return isStopped(worker) && isStopped(s.cmd.Process.Pid) })
	s.signal(unix.SIGCONT)
	await.True(t, patience, "the worker goes on", func() bool { return alive(worker) && !isStopped(worker) })
}

func TestKillMargin(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for grace, want := range map[time.Duration]time.Duration{0: 10 * ms, 250 * ms: 50 * ms, 800 * ms: 100 * ms} {
		if got := killMargin(grace); got != want {
			t.Errorf("with a grace of %v it is %v, want %v", grace, got, want)
		}
	}
}

func TestFindCommand(t *testing.T) {
	t.Parallel()
	for name, code := range map[string]int{"sh": 0, "no-such-command": 127, "/nonexistent": 127, t.TempDir(): 126} {
		if _, err := FindCommand(name); exit.Code(err) != code {
			t.Errorf("%s: %v, want exit code %d", name, err, code)
		}
	}
}
