//go:build linux

package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/testaid"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"
)

// The tests run the real binary, built once, against real servers. They are for
// Linux: the states of processes are read from /proc.
var binary string

// helperEnv makes the test binary one of the commands that redlock runs in the
// tests.
const helperEnv = "CLI_TEST_HELPER"

func TestMain(m *testing.M) {
	if helper := os.Getenv(helperEnv); helper != "" {
		runHelper(helper)
		return
	}
	testaid.IgnoreStoreSettings()
	goleak.VerifyTestMain(withServers{m})
}

// withServers runs the tests with the binary and the shared servers.
type withServers struct{ m *testing.M }

func (w withServers) Run() int {
	// Most tests wait for a lease or a quarantine to end, so several fit on two processors. The race
	// detector makes each process several times as costly.
	atOnce := "12"
	var buildFlags []string
	if testaid.RaceDetector {
		atOnce, buildFlags = "5", []string{"-race"}
	}
	if err := flag.Set("test.parallel", atOnce); err != nil {
		panic(err)
	}
	// nohup and test2json have these ignored. What the tests start would ignore them, too.
	for _, sig := range []os.Signal{unix.SIGHUP, unix.SIGINT} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
	dir, err := os.MkdirTemp("", "redlock-cli-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	binary = filepath.Join(dir, "redlock")
	if err := cliproc.Build(".", binary, buildFlags...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	// Some tests run it as another user, whatever the umask is.
	if err := os.Chmod(binary, 0o755); err != nil {
		panic(err)
	}
	defer stopSharedServers()
	return w.m.Run()
}

// process is a redlock that was started by a test.
type process = cliproc.Process

// command returns a redlock that is about to be started, with the shared servers as its nodes. Variables in env
// override the defaults. Its directory contains only a configuration with a generous node timeout, because the tests
// compete for the CPUs.
func command(t *testing.T, env []string, args ...string) *exec.Cmd {
	cmd := exec.Command(binary, args...)
	cmd.Dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(cmd.Dir, "redlock.yaml"), []byte(nodeTimeoutFor(slices.Concat(env, args))), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=/", cliproc.ExitAtOnce}
	if !slices.ContainsFunc(env, func(setting string) bool { return strings.HasPrefix(setting, "REDLOCK_NODES=") }) {
		cmd.Env = append(cmd.Env, "REDLOCK_NODES="+strings.Join(sharedNodes(t), ","))
	}
	cmd.Env = append(cmd.Env, env...)
	return cmd
}

var maxTTLSetting = regexp.MustCompile(`(?i)max[-_]ttl[= ](\S+)`)

// nodeTimeoutFor returns a line of configuration with a node timeout that outlasts a stall of the machine. It is shorter
// if the variables or flags in settings have a max-ttl that would not allow that.
func nodeTimeoutFor(settings []string) string {
	const generous = 2 * time.Second
	timeout := generous
	for _, match := range maxTTLSetting.FindAllStringSubmatch(strings.Join(settings, " "), -1) {
		var maxTTL config.Seconds
		if maxTTL.Set(match[1]) == nil && time.Duration(maxTTL) < 4*generous {
			timeout = 500 * time.Millisecond
		}
	}
	return fmt.Sprintf("node-timeout: %v\n", timeout)
}

// start starts a redlock. It is killed at the end of the test if it still runs.
func start(t *testing.T, args ...string) *process {
	t.Helper()
	return startEnv(t, nil, args...)
}

// startHolder returns a run that holds its lock until the test ends. args end with the name.
func startHolder(t *testing.T, args ...string) *process {
	t.Helper()
	p := start(t, slices.Concat([]string{"run"}, args, []string{"sh", "-c", "echo; exec sleep 1000"})...)
	p.Line()
	return p
}

func startEnv(t *testing.T, env []string, args ...string) *process {
	t.Helper()
	return startCommand(t, command(t, env, args...))
}

func startCommand(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	return cliproc.Start(t, cmd, nil)
}

// patience is the timeout for events that should be immediate, with room for a busy machine.
const patience = cliproc.Patience

// shortTTL is for leases whose end a test waits for. Its command outlasts a stall of almost two seconds.
const shortTTL = "4"

// A test that compares the end of a command with the start of its successor gives the command's redlock these. The
// drift makes it give up a second early, so that a late KILL on a busy machine does not look like two holders.
const (
	guardedTTL = "6"
	stallDrift = "REDLOCK_DRIFT_FLOOR=1s"
)

// awaitByCommand is await.True for a condition that runs the command. It asks less often, because
// each question costs a process.
func awaitByCommand(t *testing.T, what string, cond func() bool) {
	t.Helper()
	pace := time.NewTicker(150 * time.Millisecond)
	defer pace.Stop()
	await.True(t, patience, what, func() bool {
		<-pace.C
		return cond()
	})
}

func run(t *testing.T, args ...string) result {
	t.Helper()
	return runEnv(t, nil, args...)
}

func runEnv(t *testing.T, env []string, args ...string) result {
	t.Helper()
	return resultOf(startEnv(t, env, args...))
}

// runInProcess is run for a command line that starts no process. It is many times cheaper.
func runInProcess(t *testing.T, stdin string, args ...string) result {
	t.Helper()
	var stdout, stderr strings.Builder
	env := []string{"REDLOCK_NODES=" + strings.Join(sharedNodes(t), ","), "REDLOCK_NODE_TIMEOUT=5"}
	a := &app{in: strings.NewReader(stdin), out: &stdout, err: &stderr, env: env}
	code := a.main(args)
	return result{describeCall(args), code, stdout.String(), stderr.String()}
}

var lockNames atomic.Int64

// lockName returns a name that no other test uses, nor an earlier run of this
// one, whose holder may have been killed.
func lockName(t *testing.T) string {
	return fmt.Sprintf("%s.%d", t.Name(), lockNames.Add(1))
}

// redisDo sends a command to a server and returns the first line of the reply,
// or the number of elements of an array.
func redisDo(t *testing.T, url string, args ...string) string {
	t.Helper()
	conn, err := net.DialTimeout("tcp", strings.TrimPrefix(url, "redis://"), patience)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, a := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(a), a)
	}
	if _, err := io.WriteString(conn, b.String()); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(line)
}

// heldOn counts the nodes that have a key for the lock.
func heldOn(t *testing.T, urls []string, name string) int {
	t.Helper()
	n := 0
	for _, url := range urls {
		if redisDo(t, url, "EXISTS", "redlock:{"+name+"}") == ":1" {
			n++
		}
	}
	return n
}

// alive tells whether a process lives that is not a zombie.
func alive(pid int) bool {
	stat := procStat(pid)
	return stat != "" && stat[0] != 'Z' && stat[0] != 'X'
}

// stopped tells whether a process is stopped.
func stopped(pid int) bool { return strings.HasPrefix(procStat(pid), "T") }

func parent(t *testing.T, pid int) int {
	t.Helper()
	_, after, _ := strings.Cut(procStat(pid), " ")
	ppid, _, _ := strings.Cut(after, " ")
	return number(t, ppid)
}

// procStat returns a process's /proc stat fields, beginning with its state and its parent.
func procStat(pid int) string {
	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	// The state follows the name, which may hold anything, in parentheses.
	_, after, _ := strings.Cut(string(stat[max(strings.LastIndexByte(string(stat), ')'), 0):]), " ")
	return after
}

func number(t *testing.T, s string) int {
	t.Helper()
	n, err := strconv.Atoi(strings.TrimSpace(s))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func wantDead(t *testing.T, pid int) {
	t.Helper()
	if alive(pid) {
		t.Errorf("process %d survived", pid)
	}
}

// writeProgram is os.WriteFile for a file that will be run. A process that another test forks
// meanwhile would have it open for writing, and the kernel would refuse to run it.
func writeProgram(path string, text []byte, mode os.FileMode) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, text, mode)
}
