//go:build linux

package main

import (
	"fmt"
	"math"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/need"
)

// shortDelay is the wait for the shortest max TTL, 2 s.
const shortDelay = 2022 * time.Millisecond

// wantDelay checks that a server that is now running was delayed for long enough. begin is the time before redlock
// started. TestStartDelay checks the exact delay.
func wantDelay(t *testing.T, begin time.Time, want time.Duration) {
	t.Helper()
	if took := time.Since(begin); took < want {
		t.Errorf("started after %v, want at least %v", took, want)
	}
}

// The server starts after the delay in the same process, inherits everything from redlock, and determines the exit
// code.
func TestDelayStartBecomesTheServer(t *testing.T) {
	t.Parallel()
	// The drift is so large that redlock's start-up time cannot hide a delay that ignores it.
	drift := writeConfig(t, "drift-rate: 0.3\n")
	cmd := command(t, []string{"REDLOCK_NODES=", "OTHER=kept"}, "delay-start", "--config", drift, "--max-ttl", "2s", "--",
		"sh", "-c", `echo "$$ $0 $1 $OTHER"; cat; exit 7`, "--json", "--")
	cmd.Stdin = strings.NewReader("standard input")
	begin := time.Now()
	p := startCommand(t, cmd)
	got := p.Line()
	wantDelay(t, begin, 2602*time.Millisecond)
	if want := fmt.Sprintf("%d --json -- kept", cmd.Process.Pid); got != want {
		t.Errorf("%q, want %q", got, want)
	}
	p.WantExit(7)
	if rest := p.Rest(); rest != "standard input" {
		t.Errorf("the server printed %q, want its standard input", rest)
	}
	if text := p.Stderr.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "wait=2.602s") || !strings.Contains(text, "because=") {
		t.Errorf("said %q, want one line with wait=2.602s and the reason", text)
	}
}

// The last message comes before redlock becomes the server.
func TestDelayStartSaysThatItStarts(t *testing.T) {
	t.Parallel()
	var started []*process
	for range 4 {
		started = append(started, start(t, "delay-start", "-v", "--max-ttl", "2", "true"))
	}
	for _, p := range started {
		p.WantExit(0)
		if text := p.Stderr.String(); !strings.Contains(text, "redlock: starting") {
			t.Errorf("said %q, want \"redlock: starting\"", text)
		}
	}
}

// A real server accepts no connection before, and gets signals from then on.
func TestDelayStartOfARealServer(t *testing.T) {
	t.Parallel()
	need.Installed(t, need.Redis)
	binary, err := redisserver.Find()
	if err != nil {
		t.Fatal(err)
	}
	addr := "127.0.0.1:" + cliproc.FreePorts()
	_, port, _ := strings.Cut(addr, ":")
	begin := time.Now()
	p := start(t, "delay-start", "--max-ttl", "2", binary, "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", t.TempDir())
	await.True(t, patience, "the server accepts a connection", func() bool {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return false
		}
		conn.Close()
		return true
	})
	wantDelay(t, begin, shortDelay)
	if got := redisDo(t, "redis://"+addr, "PING"); got != "+PONG" {
		t.Errorf("PING returned %q, want +PONG", got)
	}
	p.Signal(syscall.SIGTERM)
	p.WantExit(0) // as it ends in order: the process that was started is the server
}

func TestDelayStartEndedBySignal(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		p := start(t, "delay-start", "--max-ttl", "1h", "--", "echo", "started")
		p.AwaitStderr("delaying")
		p.Signal(sig)
		p.WantExit(128 + int(sig))
		if out := p.Rest(); out != "" {
			t.Errorf("after %v the server printed %q, want it not to start", sig, out)
		}
	}
}

// A server that cannot be started is refused before the wait of an hour.
func TestDelayStartRefusesAtOnce(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	notExecutable := filepath.Join(dir, "data")
	touch(t, notExecutable)
	for _, c := range []struct {
		args []string
		code int
	}{
		{[]string{"/nonexistent"}, 127},
		{[]string{"--", "no-such-command-anywhere"}, 127},
		{[]string{"--", "--max-ttl"}, 127}, // the name of a command
		{[]string{"--", ""}, 127},
		{[]string{notExecutable}, 126},
		{[]string{dir}, 126},
		{nil, 64},
		{[]string{"--"}, 64},
		{[]string{"--nonsense", "true"}, 64},
		{[]string{"--max-ttl", "soon", "true"}, 64},
		{[]string{"--max-ttl", "-1", "true"}, 64},
		{[]string{"--config", "/nonexistent.yaml", "true"}, 78},
	} {
		r := run(t, append([]string{"delay-start", "--max-ttl", "1h"}, c.args...)...)
		if r.code != c.code || r.stdout != "" || !strings.HasPrefix(r.stderr, "redlock: ") || strings.Contains(r.stderr, "delaying") {
			t.Errorf("%q: %+v, want exit %d", c.args, r, c.code)
		}
	}
}

// The kernel refuses some files only when they are started, after the wait.
func TestDelayStartOfWhatCannotBeRun(t *testing.T) {
	t.Parallel()
	var started []*process
	codes := map[string]int{"#!/nonexistent\n": 127, "exit 0\n": 126}
	for text := range codes {
		path := filepath.Join(t.TempDir(), "server")
		if err := writeProgram(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
		started = append(started, start(t, "delay-start", "-q", "--max-ttl", "2", path, text))
	}
	for _, p := range started {
		p.WantExit(codes[p.Cmd.Args[len(p.Cmd.Args)-1]])
		if text := p.Stderr.String(); strings.Count(text, "\n") != 1 || strings.Contains(text, "delaying") {
			t.Errorf("said %q with -q, want only one line with the error", text)
		}
	}
}

func TestStartDelay(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		conf config.Config
		want time.Duration
	}{
		{config.Config{}, 30302 * time.Millisecond},
		{config.Config{MaxTTL: config.Seconds(2 * time.Second)}, shortDelay},
		{config.Config{MaxTTL: config.Seconds(10 * time.Second), DriftRate: 0.09, DriftFloor: config.Seconds(time.Second)}, 11900 * time.Millisecond},
		{config.Config{MaxTTL: config.Seconds(24 * time.Hour)}, 24*time.Hour + 864002*time.Millisecond},
		{config.Config{TTL: config.Seconds(time.Second)}, 30302 * time.Millisecond}, // others may use more
	} {
		got, err := startDelay(c.conf)
		if err != nil || (got.wait-c.want).Abs() > time.Microsecond || got.maxTTL > got.wait {
			t.Errorf("%+v: %v, %v; want %v", c.conf, got, err, c.want)
		}
	}
	if d, err := startDelay(config.Config{DriftRate: math.NaN()}); err == nil {
		t.Errorf("startDelay returned %v for a drift rate of NaN, want an error", d)
	}
}

// The file and the flags count as they do for the other commands.
func TestDelayStartIsConfigured(t *testing.T) {
	t.Parallel()
	path := writeConfig(t, "max-ttl: 1h\ndrift-rate: 0.1\n")
	for _, c := range []struct {
		flags []string
		wait  time.Duration
	}{
		{[]string{"--config", path}, 66 * time.Minute},
		{[]string{"--config", path, "--max-ttl", "2h"}, 132 * time.Minute},
	} {
		p := start(t, append(append([]string{"--json", "delay-start"}, c.flags...), "true")...)
		e := p.AwaitEvent("delaying")
		if want := c.wait.Milliseconds() + 2; e.WaitMS != want {
			t.Errorf("%q: %d ms, want %d", c.flags, e.WaitMS, want)
		}
		p.Signal(syscall.SIGTERM)
		p.WantExit(143)
	}
	for _, text := range []string{"max-ttl: 1.999", "max-ttl: 24h1s", "drift-rate: 0.5", "drift-rate: -0.01", "drift-rate: .nan"} {
		path := writeConfig(t, text+"\n")
		for _, args := range [][]string{{"delay-start", "true"}, {"run", "n", "true"}} {
			if r := run(t, append([]string{"--config", path}, args...)...); r.code != 78 {
				t.Errorf("%s: %q: %+v, want exit 78", text, args, r)
			}
		}
	}
}

func TestDelayStartShellCompletion(t *testing.T) {
	t.Parallel()
	run(t, "__complete", "delay").check(t, anyCode, onStdout.has("delay-start\t"))
	// The path of the server is for the shell to complete.
	run(t, "__complete", "delay-start", "--", "/usr/bin/redis").check(t, anyCode, onStdout.has(":0\n"))
}
