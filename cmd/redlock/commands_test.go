//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/need"
)

// decode reads the one JSON object on a line.
func decode[T any](t *testing.T, line string) (v T) {
	t.Helper()
	dec := json.NewDecoder(strings.NewReader(line))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&v); err != nil || strings.Count(strings.TrimSpace(line), "\n") != 0 {
		t.Fatalf("decoding %q: %v, want one line of JSON with only the fields of %T", line, err, v)
	}
	return v
}

func TestHandleGoesFromCommandToCommand(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	r := run(t, "acquire", "-n", "--ttl", "25", name)
	r.mustSucceed(t, onStdout.hasTimes(1, "\n"))
	first := strings.TrimSpace(r.stdout)
	run(t, "run", "-n", name, "true").want(t, 75, "")

	got := decode[handleLine](t, run(t, "extend", "--json", "--ttl", "26", "--owner", "next", first).stdout)
	if got.Name != name || got.Token == 0 || got.TTLMS != 26000 || got.Owner != "next" || got.RemainingMS < 13000 || got.RemainingMS > 26000 || got.Handle == first {
		t.Errorf("extend printed %+v, want a new handle for %s with a token, the owner next, a TTL of 26 s and 13 to 26 s left", got, name)
	}
	// The first handle is no longer valid.
	run(t, "extend", "--ttl", "30", first).check(t, 79, onStderr.has("the handle has been used"))
	run(t, "release", first).want(t, 79, "")
	run(t, "run", "-n", name, "true").want(t, 75, "")

	// By standard input, so that it is not in the list of processes.
	cmd := command(t, nil, "release", "-")
	cmd.Stdin = strings.NewReader(got.Handle + "\n")
	startCommand(t, cmd).WantExit(0)
	run(t, "run", "-n", name, "true").want(t, 0, "")
	run(t, "release", got.Handle).want(t, 79, "")

	// Errors never contain the handle.
	if r := run(t, "release", got.Handle); strings.Contains(r.stderr, got.Handle) {
		t.Errorf("the secret is out: %s", r.stderr)
	}
	empty := command(t, nil, "release", "-")
	startCommand(t, empty).WantExit(64)
}

func TestAcquiredLockEndsWithItsTTL(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	begin := time.Now()
	line := decode[handleLine](t, run(t, "acquire", "--json", "--ttl", shortTTL, name).stdout)
	run(t, "run", "-w", "15", name, "true").want(t, 0, "")
	if took := time.Since(begin); took < time.Duration(line.RemainingMS)*time.Millisecond {
		t.Errorf("the lock was free after %v, want at least the %d ms that acquire reported", took, line.RemainingMS)
	}
	run(t, "extend", "--ttl", "30", line.Handle).want(t, 79, "")
}

// The lock is released if its handle cannot be printed.
func TestAcquireWithoutAReader(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r.Close()
	// A process that another test forks has the other end for a moment.
	await.True(t, patience, "the pipe has no reader", func() bool { _, err := w.WriteString("."); return err != nil })
	cmd := command(t, nil, "acquire", name)
	cmd.Stdout = w
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != exit.CodeInternal {
		t.Errorf("got exit code %d (%v), want %d", cmd.ProcessState.ExitCode(), err, exit.CodeInternal)
	}
	run(t, "run", "-n", name, "true").want(t, 0, "")
}

func TestStatus(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	run(t, "status", name).want(t, 0, name+": free\n")
	p := start(t, "run", "--owner", "me", name, "sh", "-c", `echo "$REDLOCK_FENCE"; exec sleep 1000`)
	token := number(t, p.Line())
	run(t, "status", "-v", name).check(t, 0, onStdout.has(`held by "me", token `), onStdout.hasTimes(6, "\n"))
	st := decode[statusLine](t, run(t, "status", "--json", name).stdout)
	if st.Name != name || !st.Held || st.Foreign || st.Broken || st.Owner != "me" || int(st.Token) != token || st.RemainingMS < 1 || len(st.Nodes) != 5 {
		t.Errorf("status printed %+v, want %s on 5 nodes, held by me with token %d and time left, neither foreign nor broken", st, name, token)
	}
	p.Signal(syscall.SIGTERM)
	p.WantExit(143)

	handle := strings.TrimSpace(run(t, "acquire", name).stdout)
	if r := run(t, "break", "--json", name); r.code != 0 || !decode[breakLine](t, r.stdout).Held {
		t.Errorf("break returned %+v, want success and a lock that was held", r)
	}
	if st := decode[statusLine](t, run(t, "status", "--json", name).stdout); !st.Broken {
		t.Errorf("status printed %+v, want a broken lock", st)
	}
	run(t, "extend", "--ttl", "30", handle).want(t, 79, "")

	r := run(t, "status", "--json")
	lines := strings.Split(strings.TrimSpace(r.stdout), "\n")
	if r.code != 0 || len(lines) != 5 {
		t.Fatalf("status returned %+v, want success and a line for each of 5 nodes", r)
	}
	for _, line := range lines {
		if n := decode[nodeLine](t, line); n.Standing != "ok" || n.RunID == "" || n.Version == "" || n.Node == "" || n.Error != "" {
			t.Errorf("status printed %+v, want a node that is ok, with an address, a run ID, a version and no error", n)
		}
	}
}

// init initialises empty nodes, leaves matching nodes alone, and reports all others. status without a name changes
// nothing.
func TestInit(t *testing.T) {
	t.Parallel()
	urls := ownServers(t, 3)
	list := "--nodes=" + strings.Join(urls, ",")
	for range 2 {
		run(t, "status", list).require(t, 69, onStdout.hasTimes(3, " new: not initialised (it has no redlock data)\n"),
			onStderr.has("0 of 3 nodes vote, 2 are needed")) // in the words of doctor
	}
	run(t, "init", "--force", list).mustSucceed(t, onStdout.hasTimes(3, " declared\n"))
	if r := run(t, "init", "--json", list); r.code != 0 || decode[nodeLine](t, strings.SplitAfter(r.stdout, "\n")[0]).Standing != "ok" {
		t.Fatalf("the second init returned %+v, want success and the standing ok", r)
	}
	for _, args := range [][]string{{"init", "--max-ttl", "20"}, {"status", "--max-ttl", "20"}, {"run", "--max-ttl", "20", "n", "true"}} {
		r := run(t, append([]string{list}, args...)...)
		if r.code != 78 || !strings.Contains(r.stdout+r.stderr, "MaxTTL") && !strings.Contains(r.stdout+r.stderr, "max") {
			t.Errorf("got %+v, want exit code 78 and an error that names the maximum TTL", r)
		}
	}
}

func TestInitSaysDeclaredInJSON(t *testing.T) {
	t.Parallel()
	list := "--nodes=" + ownServers(t, 1)[0]
	if n := decode[nodeLine](t, run(t, "status", "--json", list).stdout); n.Standing != "new" {
		t.Errorf("status printed %+v, want the standing new", n)
	}
	if n := decode[nodeLine](t, run(t, "init", "--force", "--json", list).stdout); n.Standing != "declared" {
		t.Errorf("init printed %+v, want the standing declared", n)
	}
}

func TestBreakSaysWhoWasBroken(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	run(t, "break", name).want(t, 0, name+": free, nothing to break\n")
	r := run(t, "break", "--now", name)
	r.want(t, 0, name+": free, nothing to break\n")
	if r.stderr != "" {
		t.Errorf("a warning about a holder that is not there: %s", r.stderr)
	}
	if got := decode[breakLine](t, run(t, "break", "--json", name).stdout); !reflect.DeepEqual(got, breakLine{Name: name}) {
		t.Errorf("break of a free lock printed %+v, want only the name", got)
	}
	run(t, "acquire", "--owner", "me", name)
	if got := decode[breakLine](t, run(t, "break", "--json", name).stdout); !reflect.DeepEqual(got, breakLine{Name: name, Held: true, Owner: "me"}) {
		t.Errorf("break printed %+v, want only the name, and that the lock was held by me", got)
	}
	run(t, "break", name).want(t, 0, name+": broken, was held by \"me\"; free at the latest when its TTL expires\n")
	r = run(t, "break", "--now", name)
	r.want(t, 0, name+": broken, was held by \"me\"\n")
	r.check(t, anyCode, onStderr.has("may keep running for a while"))
	run(t, "status", name).want(t, 0, name+": free\n")
}

// A key on too few nodes is not a lock, but keeps others waiting.
func TestBreakFreesLeftoverKeys(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	run(t, "acquire", name)
	for _, url := range sharedNodes(t)[:3] {
		redisDo(t, url, "DEL", "redlock:{"+name+"}", "redlock:{"+name+"}:trace")
	}
	r := run(t, "break", "--now", name)
	r.want(t, 0, name+": free, leftover keys were broken\n")
	if r.stderr != "" || heldOn(t, sharedNodes(t), name) != 0 {
		t.Errorf("break left the lock on %d nodes and said %q, want none and nothing", heldOn(t, sharedNodes(t), name), r.stderr)
	}
}

// A handle can release a broken lock, which would otherwise block others for the rest of its TTL.
func TestReleaseOfABrokenLock(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	handle := strings.TrimSpace(run(t, "acquire", name).stdout)
	run(t, "break", name)
	r := run(t, "run", "-n", name, "true")
	if r.code != 75 || strings.Contains(r.stderr, "renewed") || !strings.Contains(r.stderr, "broken") {
		t.Errorf("got %+v, want exit code 75 and an error that says \"broken\", but not \"renewed\"", r)
	}
	r = run(t, "release", "--json", handle)
	if r.code != 0 || decode[releaseLine](t, r.stdout).Name != name {
		t.Errorf("release returned %+v, want success and the name %s", r, name)
	}
	run(t, "run", "-n", name, "true").want(t, 0, "")
	r = run(t, "release", handle)
	r.want(t, 79, "")
	const spent = ": the handle has been used, or the lease was broken or has expired\n"
	if want := "redlock: release " + name + ": lease lost" + spent; r.stderr != want {
		t.Errorf("%q, want %q", r.stderr, want)
	}
	run(t, "release", "--ttl", "5", handle).want(t, 64, "")
	r = run(t, "extend", "--ttl", "30", handle)
	if want := "redlock: extend " + name + ": lease lost" + spent; r.code != 79 || r.stderr != want {
		t.Errorf("%v, want %q", r, want)
	}
}

// A malformed handle is distinguished from an expired lock, before any node is contacted.
func TestMalformedHandle(t *testing.T) {
	t.Parallel()
	for _, command := range [][]string{{"extend", "--ttl", "30"}, {"release"}} {
		for handle, says := range map[string]string{"": "the HANDLE is empty", "deploy": "not a HANDLE"} {
			runEnv(t, []string{"REDLOCK_NODES="}, append(command, handle)...).check(t, 64, onStderr.has(says))
		}
	}
}

// Asking for help on an unknown command is also an error. Misspellings and synonyms get a suggestion.
func TestUnknownCommand(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args []string
		says string
	}{
		{[]string{"help", "nonsense"}, `unknown command "nonsense"` + "\n"},
		{[]string{"nonsense"}, `unknown command "nonsense"` + "\n"},
		{[]string{""}, `unknown command ""` + "\n"},
		{[]string{"help", "aquire"}, `unknown command "aquire": did you mean acquire?` + "\n"},
		{[]string{"stauts"}, `unknown command "stauts": did you mean status?` + "\n"},
		{[]string{"ls"}, `unknown command "ls": did you mean list?` + "\n"},
		{[]string{"unlock", "n"}, `unknown command "unlock": did you mean release?` + "\n"},
	} {
		run(t, c.args...).check(t, 64, onStdout.is(""), onStderr.is("redlock: wrong usage: "+c.says+"Try 'redlock --help'.\n"))
	}
	run(t, "help", "run", "n").want(t, 64, "")
	run(t, "help", "run").check(t, 0, onStdout.is(run(t, "run", "--help").stdout))
}

// Nodes with a different configuration may use other keys, so a lock that looks free may be held.
func TestMismatchIsNotReportedAsFree(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	handle := strings.TrimSpace(run(t, "acquire", name).stdout)
	for _, args := range [][]string{
		{"status", name}, {"break", name}, {"break", "--now", name}, {"init"}, {"acquire", "-n", name}, {"run", "-n", name, "true"},
	} {
		asksAll := !slices.Contains(args, "-n") // to take a lock, one node that differs is enough to stop
		advice := `\nTo do: set REDLOCK_MAX_TTL=30s for all clients, or the same in their flags or configuration files \(in Go: Options\)`
		if args[0] == "init" {
			advice += "; to change the stored settings instead, which ends the held locks .*, run: redlock init --reconfigure .* --max-ttl 31s"
		}
		r := run(t, append([]string{"--max-ttl=31"}, args...)...)
		r.check(t, 78, onStdout.lacks("free"), onStdout.lacks("nothing to break"))
		if strings.Count(r.stderr, "\n") != 2 || !regexp.MustCompile(advice+"\n$").MatchString(r.stderr) || strings.Count(r.stderr, "31000 here, 30000 on the node") != 1 ||
			strings.Count(r.stderr, "redlock: ") != 1 || asksAll && !strings.Contains(r.stderr, "all 5 nodes: ") {
			t.Errorf("%q said %q, want one line that gives the reason once (for all 5 nodes: %t), and one that matches %q",
				args, r.stderr, asksAll, advice)
		}
		r = run(t, append([]string{"--json", "--max-ttl=31"}, args...)...)
		lines := strings.Split(strings.TrimSpace(r.stderr), "\n")
		if last := lines[len(lines)-1]; asksAll && strings.Count(last, "30000 on the node") != 5 {
			t.Errorf("%q: the JSON error is %s, want the setting of each of the 5 nodes", args, last)
		}
	}
	run(t, "release", "--plain-keys", handle).want(t, 78, "")
	run(t, "release", handle).want(t, 0, "")
}

func TestUp(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"redis", "embedded", "auto"} {
		t.Run(engine, func(t *testing.T) {
			if engine == "redis" {
				need.Installed(t, need.Redis)
			}
			p := startEnv(t, []string{"REDLOCK_NODES="}, "up", "--nodes", "3", "--port", cliproc.FreePorts(), "--engine", engine)
			line := p.Line()
			list, ok := strings.CutPrefix(line, "REDLOCK_NODES=")
			if !ok || strings.Count(list, ",") != 2 {
				t.Fatalf("up printed %q, want REDLOCK_NODES= and three URLs", line)
			}
			// Check that a shell can export the output.
			out, err := exec.Command("sh", "-c", "export "+line+`; printf %s "$REDLOCK_NODES"`).Output()
			if err != nil || string(out) != list {
				t.Errorf("the shell exported %q (%v), want %q", out, err, list)
			}
			runEnv(t, []string{line}, "status").check(t, 0, onStdout.hasTimes(3, " ok\n"))
			runEnv(t, []string{line}, "run", lockName(t), "echo", "ran").want(t, 0, "ran\n")
			p.Signal(map[bool]syscall.Signal{true: syscall.SIGTERM, false: syscall.SIGINT}[engine == "embedded"])
			p.WantExit(0)
			if rest := p.Rest(); rest != "" {
				t.Errorf("up printed %q after the nodes, want nothing", rest)
			}
			runEnv(t, []string{line}, "run", "--connect-wait", "0.2", "n", "true").want(t, 69, "")
		})
	}
}

// A node that exits early is reported, and the other nodes keep running until they are stopped or exit too.
func TestUpSaysThatANodeEnded(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	for _, last := range []bool{false, true} {
		t.Run(fmt.Sprintf("all=%v", last), func(t *testing.T) {
			p := startEnv(t, []string{"REDLOCK_NODES="}, "up", "--nodes", "3", "--port", cliproc.FreePorts(), "--engine", "redis")
			line := p.Line()
			urls := strings.Split(strings.TrimPrefix(line, "REDLOCK_NODES="), ",")
			ends := func(i int) {
				t.Helper()
				addr := strings.TrimPrefix(urls[i], "redis://")
				conn, err := net.Dial("tcp", addr)
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				if _, err := io.WriteString(conn, "SHUTDOWN NOSAVE\r\n"); err != nil {
					t.Fatal(err)
				}
				said := fmt.Sprintf("redlock: node ended (node=%s pid=", addr)
				await.True(t, patience, "it says "+said, func() bool { return strings.Contains(p.Stderr.String(), said) })
			}
			ends(1)
			if said := p.Stderr.String(); !strings.Contains(said, `how="exit status 0"`) {
				t.Errorf("up said %q, want it to report how the server ended: exit status 0", said)
			}
			runEnv(t, []string{line}, "run", lockName(t), "echo", "ran").want(t, 0, "ran\n")
			if last {
				ends(0)
				ends(2)
			} else {
				p.Signal(syscall.SIGTERM)
			}
			p.WantExit(exit.CodeInternal)
			want := map[bool]string{false: "1 of 3 nodes exited unexpectedly: ", true: "3 of 3 nodes exited unexpectedly: "}[last]
			if said := p.Stderr.String(); !strings.Contains(lastLine(said), want) || strings.Count(said, "node ended") != map[bool]int{false: 1, true: 3}[last] {
				t.Errorf("want %s: %s", want, said)
			}
		})
	}
}

// A port that is taken is an error, and leaves no server behind.
func TestUpOnATakenPort(t *testing.T) {
	t.Parallel()
	taken := strings.TrimPrefix(sharedNodes(t)[0], "redis://127.0.0.1:")
	for _, engine := range []string{"redis", "embedded"} {
		r := run(t, "up", "--nodes", "1", "--port", taken, "--engine", engine)
		r.check(t, 125, onStdout.is(""), onStderr.has(taken), onStderr.has("--port"))
	}
}

func TestCompletionAndVersion(t *testing.T) {
	t.Parallel()
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		run(t, "completion", shell).check(t, 0, onStdout.has("redlock"))
	}
	flag, cmd := run(t, "--version"), run(t, "version")
	if flag.code != 0 || flag.stdout != cmd.stdout || !strings.HasPrefix(flag.stdout, "redlock ") {
		t.Errorf("got %+v and %+v, want --version to succeed, and both to print the same \"redlock VERSION\"", flag, cmd)
	}
	if v := decode[versionLine](t, run(t, "version", "--json").stdout); v.Version == "" || v.Go == "" {
		t.Errorf("version printed %+v, want the versions of redlock and Go", v)
	}
}
