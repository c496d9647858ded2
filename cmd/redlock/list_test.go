//go:build linux

package main

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// rows are the lines of a table, without the runs of blanks between columns.
func rows(out string) []string {
	var rows []string
	for line := range strings.Lines(out) {
		rows = append(rows, strings.Join(strings.Fields(line), " "))
	}
	return rows
}

// wantRows compares lines with patterns.
func wantRows(t *testing.T, r result, patterns ...string) {
	t.Helper()
	got := rows(r.stdout)
	for i, p := range patterns {
		if i >= len(got) || !regexp.MustCompile("^"+p+"$").MatchString(got[i]) {
			t.Fatalf("line %d of\n%s\ndoes not match %s; stderr:\n%s", i+1, r.stdout, p, r.stderr)
		}
	}
	if len(got) != len(patterns) {
		t.Fatalf("%d lines, want %d:\n%s", len(got), len(patterns), r.stdout)
	}
}

const (
	header    = "NAME OWNER TOKEN SINCE REMAINING NODES NOTE"
	remaining = `[123]\d(?:\.\d+)?s `
	since     = `\d{16} \d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\S+ `
)

func TestList(t *testing.T) {
	t.Parallel()
	urls := ownServers(t, 3)
	// Nothing renews the locks, and they must outlast many commands.
	env := []string{"REDLOCK_NODES=" + strings.Join(urls, ","), "REDLOCK_MAX_TTL=10m", "REDLOCK_TTL=10m"}
	const left = `(?:[5-9]|10)m[\d.]+s`
	const remaining = left + " "
	runEnv(t, env, "init", "--force").mustSucceed(t)
	wantRows(t, runEnv(t, env, "list"), header)
	for _, name := range []string{"a", "b c", "b*", "odd\xff", "-q"} {
		runEnv(t, env, "acquire", "--owner", "me", "--", name).mustSucceed(t)
	}
	runEnv(t, env, "break", "b c").mustSucceed(t)
	redisDo(t, urls[1], "PERSIST", "redlock:{b*}")
	redisDo(t, urls[1], "COPY", "redlock:{-q}", "redlock:{-p}")
	redisDo(t, urls[1], "PERSIST", "redlock:{-p}")
	redisDo(t, urls[2], "COPY", "redlock:{a}", "redlock:{c}")
	redisDo(t, urls[2], "SET", "redlock:{d}", "stray")
	redisDo(t, urls[2], "HSET", "redlock:{e}", "f", "v")

	r := runEnv(t, env, "list")
	r.mustSucceed(t, onStderr.is(""))
	wantRows(t, r, header,
		`-p me `+since+`forever 1/3 partial, no TTL`,
		`-q me `+since+remaining+`3/3 -`,
		`a me `+since+remaining+`3/3 -`,
		`"b c" me `+since+remaining+`3/3 broken`,
		`b\* me `+since+remaining+`3/3 no TTL`,
		`c me `+since+remaining+`1/3 partial`,
		`d - - - forever 1/3 partial, no lease of ours, no TTL`,
		`e - - - - 1/3 partial, no lease of ours`,
		`"odd\\xff" me `+since+remaining+`3/3 -`,
		``,
		`These locks have no TTL:`,
		`-p \(on 127.0.0.1:\d+/0\): if its holder is no longer running, run: redlock break --now .* -- -p`,
		`b\* \(on 127.0.0.1:\d+/0\): if its holder is no longer running, run: redlock break --now .* -- 'b\*'`,
		`d \(on 127.0.0.1:\d+/0\): another program wrote the key 'redlock:{d}', which is not a lease: have that program release it; .*`,
	)
	wantRows(t, runEnv(t, env, "list", `b\*`), header, `b\* me .*`, ``, `These locks have no TTL.*`, `b\* .* redlock break .*`)
	at := func(i int) string { return regexp.QuoteMeta(strings.TrimPrefix(urls[i], "redis://")) + "/0" }
	wantRows(t, runEnv(t, env, "list", "-v", "[ac]"), header, `a me .* 3/3 -`, `c me .* 1/3 partial`,
		``, `a:`, at(0)+` has it, held by "me", expires in `+left, at(1)+` has it, held by "me", .*`, at(2)+` has it, held by "me", .*`,
		``, `c:`, at(0)+` free`, at(1)+` free`, at(2)+` has it, held by "me", .*`)
	wantRows(t, runEnv(t, env, "list", "-v", "d"), header, `d .*`,
		``, `d:`, at(0)+` free`, at(1)+` free`, at(2)+` has it, held by a client of another kind, without a TTL`, ``, `These .*`, `d \(on .*`)

	// Its advice helps.
	for _, name := range []string{"-p", "b*"} {
		runEnv(t, env, "break", "--now", "--", name).mustSucceed(t)
	}
	wantRows(t, runEnv(t, env, "list", "[-b]*"), header, `-q .*`, `"b c" .*`)
}

func TestListJSON(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	before := time.Now().Add(-time.Second)
	line := decode[handleLine](t, run(t, "acquire", "--json", "--owner", "me", name+"\xff").stdout)
	redisDo(t, sharedNodes(t)[0], "PERSIST", "redlock:{"+name+"\xff}")
	r := run(t, "list", "--json", name+"*")
	r.mustSucceed(t)
	st := decode[statusLine](t, r.stdout)
	at, err := time.Parse(time.RFC3339, st.Since)
	if err != nil || at.Before(before) || at.After(time.Now().Add(time.Second)) {
		t.Errorf("since is %q (%v), want the time of the acquire in RFC 3339", st.Since, err)
	}
	if st.Name != name+"\ufffd" || string(st.NameBase64) != name+"\xff" || !st.Held || st.Partial || st.Owner != "me" ||
		st.Token != line.Token || !st.NoTTL || st.RemainingMS < 1 || len(st.Nodes) != 5 || st.Nodes[0].RemainingMS != -1 || !st.Nodes[0].Held {
		t.Errorf("list printed %+v, want %q, also in base64, held by me with token %d and time left, "+
			"on 5 nodes of which the first has it without a TTL", st, name+"\xff", line.Token)
	}
	run(t, "list", "--json", "nothing").want(t, 0, "")
}

func TestListOfPlainKeys(t *testing.T) {
	t.Parallel()
	urls := ownServers(t, 1)
	env := []string{"REDLOCK_NODES=" + urls[0]}
	runEnv(t, env, "init", "--force", "--plain-keys").mustSucceed(t)
	runEnv(t, env, "acquire", "--plain-keys", "job/1").mustSucceed(t)
	redisDo(t, urls[0], "SET", "job/settings", "of the application")
	redisDo(t, urls[0], "HSET", "job/hash", "f", "v")
	header := strings.Replace(header, "NODES ", "", 1) // one server
	wantRows(t, runEnv(t, env, "list", "--plain-keys", "job/*"), header, `job/1 \S+ `+since+remaining+`-`)
	// With the wrong plain-keys setting the list finds only the lease's trace, which must not look like success.
	r := runEnv(t, env, "list", "job/*")
	wantRows(t, r, header, `job/1 \S+ `+since+remaining+`expired or deleted.*`)
	r.check(t, 78, onStderr.has("plain keys"))
}

// Exit codes are those of status.
func TestListWithoutSomeNodes(t *testing.T) {
	t.Parallel()
	servers := startRedis(t, 3)
	urls := urlsOf(servers)
	env := []string{"REDLOCK_NODES=" + strings.Join(urls, ",")}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	runEnv(t, env, "acquire", "x").mustSucceed(t)
	if err := servers[0].Kill(); err != nil {
		t.Fatal(err)
	}
	r := runEnv(t, env, "list")
	wantRows(t, r, header, `x .* 2/3 -`)
	r.check(t, 0, onStderr.hasTimes(1, "\n"), onStderr.has("node does not vote (node="+servers[0].Addr()+"/0 "))
	if err := servers[1].Freeze(); err != nil {
		t.Fatal(err)
	}
	r = runEnv(t, env, "list")
	wantRows(t, r, header, `x .* 1/3 partial as far as known`)
	r.check(t, 69, onStderr.hasTimes(1, "\n"), onStderr.has("1 of 3 nodes answered, need 2"))
}

func TestListNotPermitted(t *testing.T) {
	t.Parallel()
	urls := ownServers(t, 1)
	redisDo(t, urls[0], "ACL", "SETUSER", "u", "on", ">pw", "~redlock:*", "&redlock:wake:*", "+@all", "-scan")
	r := run(t, "list", "--nodes", strings.Replace(urls[0], "//", "//u:pw@", 1))
	wantRows(t, r) // a header would suggest that there are no locks
	r.check(t, 77, onStderr.has("not permitted"), onStderr.lacks("pw"))
}

// A foreign key is named in the error of every command that it blocks.
func TestAForeignKeyIsNamed(t *testing.T) {
	t.Parallel()
	urls := ownServers(t, 1)
	for _, c := range []struct{ flag, key, says string }{
		{"--namespace=other", "other:{n}", "another program wrote the key 'other:{n}', which is not a lease: have that program release it"},
		{"--plain-keys", "n", "if the key n is the lock of another client, wait"},
	} {
		on := func(args ...string) []string { return append([]string{"--nodes", urls[0], c.flag}, args...) }
		run(t, on("init", "--force")...).mustSucceed(t)
		redisDo(t, urls[0], "SET", c.key, "by hand")
		for _, args := range [][]string{{"run", "-n", "n", "true"}, {"run", "n", "true"}, {"acquire", "n"}, {"break", "--now", "n"}} {
			r := run(t, on(args...)...)
			if r.code != 78 || !strings.HasPrefix(lastLine(r.stderr), "To do: "+c.says) {
				t.Errorf("got %+v, want exit code 78 and a last line that begins with %q", r, "To do: "+c.says)
			}
		}
	}
}
