//go:build linux

package main

import (
	"os"
	"strings"
	"testing"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/cliproc"
)

// startInitialised starts and initialises three servers for one test.
func startInitialised(t *testing.T) (servers []*redisserver.Server, env []string) {
	t.Helper()
	servers = startRedis(t, 3)
	urls := urlsOf(servers)
	env = []string{"REDLOCK_NODES=" + strings.Join(urls, ",")}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	return servers, env
}

// findingsOf returns what doctor has printed after its settings.
func findingsOf(r result) string {
	_, findings, _ := strings.Cut(r.stdout, "\n\n")
	return findings
}

// doctor prints one line for each healthy node, and a summary.
func TestDoctorOfHealthyNodes(t *testing.T) {
	t.Parallel()
	servers, env := startInitialised(t)
	var want string
	for _, s := range servers {
		want += s.Addr() + "/0: votes\n"
	}
	want += "all nodes: 3 of 3 nodes vote, 2 are needed\n"
	r := runEnv(t, env, "doctor")
	if r.code != 0 || findingsOf(r) != want || strings.Count(r.stdout, "address:") != 3 {
		t.Errorf("got %+v, want success, three addresses and these findings:\n%s", r, want)
	}

	r = runEnv(t, env, "doctor", "-v")
	for _, check := range []string{
		"reachable: answers in ", "permissions: all required commands", "clock: runs at the same rate as this machine's",
		"persistence: AOF off, no snapshots; a restart causes a quarantine of 45.3s\n",
	} {
		if strings.Count(r.stdout, "  ok, "+check) != 3 {
			t.Errorf("%q is not there three times: %s", check, r.stdout)
		}
	}
	r.check(t, 0, onStderr.is(""))
	runEnv(t, env, "doctor", "x").check(t, 64)
}

// A hint does not fail doctor, and a warning is not reported as an outage.
func TestDoctorExitCodes(t *testing.T) {
	t.Parallel()
	servers, env := startInitialised(t)
	host, port, _ := strings.Cut(servers[0].Addr(), ":")
	demote := []string{"REPLICAOF", host, port}
	for _, step := range []struct {
		node  int
		spoil []string
		code  int
		says  string // on standard output
		err   string
	}{
		{0, []string{"ACL", "SETUSER", "default", "-scan"}, 0,
			"/0: votes\n  hint, permissions: not permitted: SCAN; redlock list does not work\n    to do: add what the user lacks on every server", ""},
		{0, []string{"SET", "redlock:byclock", "1"}, 0, "\n  hint, counters: ", ""},
		{1, demote, 1, "/0: does not vote\n  failure, role: server is a replica of ", ""},
		{2, demote, 78, "all nodes: 1 of 3 nodes vote, 2 are needed\n  failure, votes: ",
			"redlock: no quorum: 1 of 3 nodes vote, 2 are needed\n"},
		{2, []string{"CONFIG", "SET", "requirepass", "x"}, 77, "failure, login: ",
			"redlock: no quorum: 1 of 3 nodes vote, 2 are needed\n"},
	} {
		redisDo(t, servers[step.node].URL(), step.spoil...)
		r := runEnv(t, env, "doctor")
		if r.code != step.code || !strings.Contains(r.stdout, step.says) || !strings.Contains(r.stderr, step.err) ||
			(r.stderr == "") != (step.err == "") {
			t.Errorf("after %s: got %+v, want exit code %d, %q on stdout and %q on stderr", step.spoil, r, step.code, step.says, step.err)
		}
	}
	for _, s := range servers[1:] {
		if err := s.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	runEnv(t, env, "doctor").check(t, 69, onStdout.hasTimes(2, "failure, reachable: "), onStderr.hasTimes(1, "\n"))
}

func TestDoctorOfNewNodes(t *testing.T) {
	t.Parallel()
	env := []string{"REDLOCK_NODES=" + strings.Join(ownServers(t, 3), ",")}
	for range 2 { // the first changes nothing
		runEnv(t, env, "doctor").check(t, 69, onStdout.hasTimes(3, "have never held locks, run: redlock init"))
	}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	runEnv(t, env, "doctor").mustSucceed(t)
}

// Every check of every node is an object, with the fields and the names that
// docs/json.md lists.
func TestDoctorJSON(t *testing.T) {
	t.Parallel()
	servers, env := startInitialised(t)
	redisDo(t, servers[2].URL(), "FLUSHALL")
	r := runEnv(t, env, "doctor", "--json")
	r.check(t, 1, onStderr.is(""))
	seen := make(map[string]int)
	for line := range strings.Lines(r.stdout) {
		f := decode[findingLine](t, line)
		seen[f.Check]++
		want := "ok"
		if f.Node == servers[2].Addr()+"/0" && f.Check == "declared" {
			want = "failure"
		}
		if f.Severity != want || f.Text == "" || (f.Remedy == "") != (want == "ok") {
			t.Errorf("got the finding %+v, want the severity %s, a text, and a remedy only for a failure", f, want)
		}
	}
	if seen["reachable"] != 3 || seen["votes"] != 1 {
		t.Errorf("got the checks %v, want reachable three times and votes once", seen)
	}
	page, err := os.ReadFile("../../docs/json.md")
	if err != nil {
		t.Fatal(err)
	}
	for check := range seen {
		if !strings.Contains(string(page), "`"+check+"`") {
			t.Errorf("docs/json.md does not have the check %q", check)
		}
	}
	r = runEnv(t, env, "doctor", "--json", "--max-ttl", "20")
	r.check(t, 78, onStderr.has(`"code":78`), onStdout.hasTimes(2, "30000 on the node"))
}

// The nodes that up starts are healthy with any engine.
func TestDoctorOfEmbeddedNodes(t *testing.T) {
	t.Parallel()
	p := startEnv(t, []string{"REDLOCK_NODES="}, "up", "--nodes", "3", "--port", cliproc.FreePorts(), "--engine", "embedded")
	r := runEnv(t, []string{p.Line()}, "doctor")
	if r.code != 0 || strings.Count(findingsOf(r), "\n") != 4 {
		t.Errorf("got %+v, want success and findings of four lines", r)
	}
}
