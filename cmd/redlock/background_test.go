//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// The lock is kept for a background job, however it has got there, and the command's exit code waits with it.
func TestBackgroundJobsKeepTheLock(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		script string
		code   int
	}{
		"plain":             {"WORKER & exit 3", 3},
		"nohup":             {"(nohup WORKER &)", 0},
		"own group":         {"timeout 600 WORKER &", 0},
		"beside a daemon":   {"setsid -f sh -c 'until [ ! -d ${CLI_TEST_FILE%/*} ]; do sleep 0.1; done' >&- 2>&-; WORKER &", 0},
		"started by a job":  {"(sleep 0.2; WORKER &) &", 0},
		"in setsid's shell": {`exec setsid sh -c "WORKER & exit 3"`, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lock := lockName(t)
			p, worker, end := startWorker(t, c.script, "run", lock)
			p.AwaitStderr("redlock: background")
			run(t, "run", "-n", lock, "true").want(t, 75, "")
			touch(t, end)
			resultOf(p).check(t, c.code, onStderr.hasTimes(1, "\n"), onStderr.has("pass -o"), onStderr.has(" process="))
			wantDead(t, worker)
			run(t, "run", "-n", lock, "true").want(t, 0, "")
		})
	}
}

// The session of setsid's job is not a daemon's, whether or not setsid was asked to wait.
func TestBackgroundJobsOfSetsidKeepTheLock(t *testing.T) {
	t.Parallel()
	for _, wrapper := range []string{"setsid", "setsid -w"} {
		t.Run(wrapper, func(t *testing.T) {
			t.Parallel()
			lock := lockName(t)
			p, _, end := startWorker(t, "WORKER & exit 3", append([]string{"run", lock}, strings.Fields(wrapper)...)...)
			p.AwaitStderr("redlock: background")
			run(t, "run", "-n", lock, "true").want(t, 75, "")
			touch(t, end)
			p.WantExit(3)
		})
	}
}

// cron would mail a message about the last moments of a process such as tee.
func TestBriefBackgroundJobIsAwaitedInSilence(t *testing.T) {
	t.Parallel()
	p := start(t, "run", "--json", lockName(t), "-c", "sleep 0.2 &")
	p.WantExit(0)
	started := p.AwaitEvent("started").Time
	if took := p.AwaitEvent("ended").Time.Sub(started); took.Seconds() < 0.1 {
		t.Errorf("the run ended after %v, want it to wait for the job", took)
	}
	if e, ok := p.Event("background"); ok && e.Time.Sub(started).Seconds() < 1 { // later only on a machine that stalls
		t.Errorf("got the event %+v, want none in the first second", e)
	}
}

func TestSomeProcessesOutliveTheLock(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ flag, script string }{
		"-o":                      {"-o", "WORKER &"},
		"daemon":                  {"-q", "setsid WORKER &"},
		"daemon's child":          {"-q", `setsid sh -c "WORKER &" &`},
		"detaches later":          {"-q", "(sleep 0.3; exec setsid WORKER) &"},
		"never reaps a child":     {"-q", "(sleep 0.1 & exec setsid WORKER) &"},
		"setsid -f":               {"-q", "exec setsid -f WORKER"},
		"left by setsid -w":       {"-q", `exec setsid -w sh -c "setsid -f WORKER"`},
		"left by the job, and -o": {"-o", `exec setsid sh -c "WORKER &"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lock := lockName(t)
			p, worker, _ := startWorker(t, "exec 2>&-; "+c.script, "run", c.flag, lock)
			p.WantExit(0)
			run(t, "run", "-n", lock, "true").want(t, 0, "")
			if !alive(worker) {
				t.Error("the process was killed, want it to outlive the command")
			}
		})
	}
}

// The manual's ways to detach a job with setsid -f, besides those above.
func TestForkingSetsidDetaches(t *testing.T) {
	t.Parallel()
	script := filepath.Join(t.TempDir(), "job")
	must(t, writeProgram(script, []byte("#!/bin/sh\nsetsid -f \"$@\"\n"), 0o755))
	for _, wrapper := range [][]string{{"setsid", "-f"}, {script}} {
		p, daemon, _ := startWorker(t, "exec WORKER 2>&-", append([]string{"run", lockName(t)}, wrapper...)...)
		p.WantExit(0)
		if !alive(daemon) {
			t.Errorf("%s: the daemon was killed, want it to outlive the command", wrapper)
		}
	}
}

// A daemon that forks, as ssh's control master does, is not taken for the job of setsid, even if a script hides the -w.
func TestForkedDaemonIsNotAwaited(t *testing.T) {
	t.Parallel()
	script := filepath.Join(t.TempDir(), "job")
	must(t, writeProgram(script, []byte("#!/bin/sh\nexec setsid -w \"$1\"\n"), 0o755))
	for _, command := range [][]string{{os.Args[0]}, {script, os.Args[0]}} {
		p := startEnv(t, []string{helperEnv + "=daemon"}, append([]string{"run", lockName(t)}, command...)...)
		daemon := number(t, p.Line())
		t.Cleanup(func() { _ = syscall.Kill(daemon, syscall.SIGKILL) })
		p.WantExit(0)
	}
}

// Whatever stops a command also stops its background jobs, and the job of setsid.
func TestWorkAfterTheFirstProcessIsStopped(t *testing.T) {
	t.Parallel()
	for _, script := range []string{"WORKER &", "exec setsid WORKER"} {
		for name, c := range map[string]struct {
			flag  string
			cause func(t *testing.T, p *process, lock string)
			code  int
		}{
			"break":      {"--ttl=" + shortTTL, func(t *testing.T, _ *process, lock string) { run(t, "break", lock) }, 79},
			"TERM":       {"-q", func(_ *testing.T, p *process, _ string) { p.Signal(syscall.SIGTERM) }, 143},
			"--max-hold": {"--max-hold=5", func(*testing.T, *process, string) {}, 124},
		} {
			t.Run(script+"/"+name, func(t *testing.T) {
				t.Parallel()
				lock := lockName(t)
				p, worker, _ := startWorker(t, script, "run", c.flag, lock)
				c.cause(t, p, lock)
				p.WantExit(c.code)
				wantDead(t, worker)
			})
		}
	}
}

func TestPeriodSucceedsAfterItsBackgroundJobs(t *testing.T) {
	t.Parallel()
	job := []string{"run", "--schedule", "CRON_TZ=UTC @yearly", lockName(t)}
	p, _, _ := startWorker(t, "WORKER &", job...)
	p.AwaitStderr("redlock: background")
	p.Signal(syscall.SIGTERM)
	p.WantExit(143)
	run(t, append(job, "true")...).want(t, 75, "")
}

func TestCtrlCEndsTheWaitForBackgroundJobs(t *testing.T) {
	t.Parallel()
	c := newShell(t)
	const setsid = `setsid sh -c "sleep 0.2; echo back\\ground; exec sleep 1000"`
	for _, command := range []string{"-c 'sleep 1000 &'", "-c 'exec " + setsid + "'", "-- " + setsid} {
		c.send("$R run $N " + command + "\n")
		c.expect("background")
		c.send(ctrlC)
		c.expect("ready> ")
		c.send("echo code $?\n")
		c.expect("code 130")
	}
}

// The job of setsid takes the place of the command, even if setsid has to fork because it leads a process group.
func TestJobOfSetsidIsTheCommand(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"run NAME -- setsid", "run NAME -- setsid -w", "run -o NAME -- nice setsid", "lead NAME -- nice setsid"} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			lock := lockName(t)
			args := strings.Fields(strings.Replace(line, "NAME", lock, 1))
			run(t, append(args, "sh", "-c", "exit 7")...).want(t, 7, "")
			run(t, append(args, "/nonexistent")...).want(t, 127, "")

			p := start(t, append(args, "sh", "-c", "trap 'exit 9' TERM; echo $$; while :; do sleep 0.05; done")...)
			job := number(t, p.Line())
			t.Cleanup(func() { _ = syscall.Kill(job, syscall.SIGKILL) })
			run(t, "run", "-n", lock, "true").want(t, 75, "")
			if session, err := unix.Getsid(job); err != nil || session != job {
				t.Errorf("the job %d is in the session %d (%v), want its own", job, session, err)
			}
			p.Signal(syscall.SIGTERM)
			p.WantExit(9)
		})
	}
}

// A daemon that the script or the job has started is not mistaken for the job.
func TestJobOfSetsidBesideADaemon(t *testing.T) {
	t.Parallel()
	for script, wrapper := range map[string][]string{
		"setsid -f WORKER 2>&-; sleep 0.1; exec setsid sh -c 'exit 7'": nil,
		"setsid -f WORKER 2>&-; exit 7":                                {"nice", "setsid"},
	} {
		p, daemon, _ := startWorker(t, script, append([]string{"run", lockName(t)}, wrapper...)...)
		p.WantExit(7)
		if !alive(daemon) {
			t.Errorf("%s: the daemon was killed, want it to outlive the command", script)
		}
	}
}

func TestFlagsForBackgroundJobsContradict(t *testing.T) {
	t.Parallel()
	for _, other := range []string{"--wait-all", "--kill-mode=mixed"} {
		runInProcess(t, "", "run", "-o", other, "n", os.DevNull).check(t, 64, onStderr.has("contradict each other"))
	}
}
