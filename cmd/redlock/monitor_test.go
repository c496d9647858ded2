//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/etcdserver"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
	"github.com/jackc/pgx/v5"
)

// webClient keeps no connections, which would outlive the tests.
var webClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 3 * patience}

// monitorProcess is a redlock monitor that serves at url.
type monitorProcess struct {
	*process
	t   *testing.T
	url string
}

func startMonitor(t *testing.T, env []string, flags ...string) monitorProcess {
	t.Helper()
	p := startEnv(t, env, append([]string{"monitor", "--listen", "127.0.0.1:0"}, flags...)...)
	return monitorProcess{p, t, p.Line()}
}

func (m monitorProcess) get(path string) string {
	m.t.Helper()
	response, err := webClient.Get(m.url + path)
	must(m.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		m.t.Fatalf("GET /%s returned %s, %v, want 200 OK:\n%s", path, response.Status, err, body)
	}
	return string(body)
}

// await returns what is at path, once it has all texts.
func (m monitorProcess) await(path string, texts ...string) (body string) {
	m.t.Helper()
	found := false
	defer func() {
		if !found {
			m.t.Logf("/%s was:\n%s", path, body)
		}
	}()
	await.True(m.t, patience, "/"+path+" has "+strings.Join(texts, " and "), func() bool {
		body = m.get(path)
		for _, text := range texts {
			if !strings.Contains(body, text) {
				return false
			}
		}
		return true
	})
	found = true
	return body
}

// wantNoSecrets checks all that the monitor shows and prints.
func (m monitorProcess) wantNoSecrets(secrets ...string) {
	m.t.Helper()
	all := m.get("") + m.get("metrics") + m.Stderr.String()
	for _, secret := range secrets {
		if strings.Contains(all, secret) {
			m.t.Errorf("the monitor should not show %q:\n%s", secret, all)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// examined is on the page once the doctor has run.
const examined = " passed</summary>"

func TestMonitorOnOtherStores(t *testing.T) {
	t.Parallel()
	margins := map[string]string{"postgres": "the primary.", "etcd": "a single server.", "zk": "a single server."}
	causes := map[string]string{"postgres": "<p>The server is unreachable.", "etcd": "<p>Working members: 0 of", "zk": "<p>Working members: 0 of"}
	for _, name := range otherStores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := blankStore(t, name)
			s.want(t, 0, "", "init", "--force")
			proxy := startProxy(t, s.addr())
			m := startMonitor(t, s.via(proxy.Addr()).env())
			m.checkRows(s)
			page := m.await("", "Locks can be acquired. They depend on "+margins[name], "namespace "+s.namespace, examined)
			if word := forbiddenOutput.FindString(page); word != "" {
				t.Errorf("the page should not have %q:\n%s", word, page)
			}

			must(t, proxy.Refuse(true))
			proxy.Cut()
			m.checkOutage()
			m.await("", "does not work", causes[name])
			m.Signal(syscall.SIGTERM)
			m.WantExit(0)
		})
	}
}

func TestMonitorSuggestsInitOnceOnTheCardOfPostgres(t *testing.T) {
	t.Parallel()
	page := startMonitor(t, blankStore(t, "postgres").env()).await("", "check: table")
	card, _, _ := strings.Cut(page, "</article>")
	if n := strings.Count(card, "<pre><code><span>redlock init<"); n != 1 {
		t.Errorf("the card suggests init %d times, want once:\n%s", n, card)
	}
}

func TestMonitorWithAReadOnlyRole(t *testing.T) {
	t.Parallel()
	s := newStore(t, "postgres")
	s.hold(t, "deploy")
	admin, err := pgx.Connect(t.Context(), s.url)
	must(t, err)
	defer admin.Close(t.Context())
	for _, setting := range []string{"off", "on"} {
		role := s.namespace + setting
		_, err := admin.Exec(t.Context(), fmt.Sprintf(`CREATE USER %[1]s PASSWORD 'secret';
			GRANT USAGE ON SCHEMA locks_%[2]s TO %[1]s; GRANT SELECT ON ALL TABLES IN SCHEMA locks_%[2]s TO %[1]s;
			ALTER ROLE %[1]s SET default_transaction_read_only = %[3]s`, role, s.namespace, setting))
		must(t, err)
		reader := s
		reader.url = "postgres://" + role + ":secret@" + s.addr() + "/postgres"
		m := startMonitor(t, reader.env())
		m.await("", "the monitor has read-only access", "<bdi>deploy</bdi>")
		metrics := m.await("metrics", `locks{state="held"} 1`+"\n", `findings{severity="failure"} 0`+"\n")
		if strings.Contains(metrics, "redlock_store_available") || strings.Contains(metrics, "redlock_store_node_up") {
			t.Errorf("the metrics claim what is not known:\n%s", metrics)
		}
	}
	s.url = "postgres://stranger:secret@" + s.addr() + "/postgres"
	startMonitor(t, s.env()).await("metrics", "redlock_store_available 0\n")
}

func TestMonitorCountsMembers(t *testing.T) {
	t.Parallel()
	need.Installed(t, need.Etcd)
	c, err := etcdserver.Start(t.Context(), 3)
	stopAtEnd(t, c, err)
	m := startMonitor(t, testStore{url: c.URL()}.env())
	m.await("", "Locks can be acquired. The store tolerates 1 member failure.")
	leader, err := c.Leader(t.Context())
	must(t, err)
	must(t, c.Members[(leader+1)%3].Kill())
	m.await("", "Locks can be acquired. 1 of 3 members is unavailable. There is no member to spare.", "2 of the 3")
}

// TestMonitorCountsMastersOfACluster: with two shards all three slots vote, but one master has two of them.
func TestMonitorCountsMastersOfACluster(t *testing.T) {
	testaid.Nightly(t, "it runs a dozen clients beside the monitor, and waits until the monitor sees an outage")
	t.Parallel()
	need.Installed(t, need.Redis)
	c, err := redisserver.StartCluster(t.Context(), redisserver.ClusterOptions{Shards: 2})
	stopAtEnd(t, c, err)
	s := testStore{url: c.URL()}
	runEnv(t, s.env(), "init", "--force").mustSucceed(t)
	m := startMonitor(t, s.env())
	m.checkRows(s)
	m.await("", "Locks can be acquired. There is no master to spare.", "3 of 3", "slots share a master")

	for _, server := range c.Servers() {
		must(t, server.Kill())
	}
	m.checkOutage()
}

func TestMonitorBehindSentinel(t *testing.T) {
	testaid.Nightly(t, "it runs a dozen clients beside the monitor, and waits until the monitor sees an outage")
	t.Parallel()
	need.Installed(t, need.Redis)
	sentinel, err := redisserver.StartSentinel(t.Context(), redisserver.SentinelOptions{Password: "secret1", SentinelPassword: "secret2"})
	stopAtEnd(t, sentinel, err)
	s := testStore{url: sentinel.URL()}
	runEnv(t, s.env(), "init", "--force").mustSucceed(t)
	m := startMonitor(t, s.env())
	m.checkRows(s)
	m.await("", "Locks can be acquired. They depend on a single server.", "behind Sentinel is one server", examined)
	m.wantNoSecrets("secret")

	for _, server := range sentinel.Servers() {
		must(t, server.Kill())
	}
	m.checkOutage()
	m.wantNoSecrets("secret")
}

// TestMonitorUsesDoctorFindings: a node that refuses writes answers a hello like any other.
func TestMonitorUsesDoctorFindings(t *testing.T) {
	t.Parallel()
	url := ownServers(t, 1)[0]
	env := []string{"REDLOCK_NODES=" + url}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	redisDo(t, url, "CONFIG", "SET", "min-replicas-to-write", "1")
	startMonitor(t, env).await("", "No lock can be acquired.", "To do:</strong> after a failover")
}

func TestMonitorKnowsBestEffort(t *testing.T) {
	t.Parallel()
	env := []string{"REDLOCK_NODES=" + strings.Join(ownServers(t, 3), ",")}
	startMonitor(t, env).await("", "No lock can be acquired.", "redlock init")
	startMonitor(t, env, "--best-effort").await("", "Locks can be acquired. The store tolerates 1 node failure.", "This is best effort", examined)
}

func TestMonitorLeavesOutLongLivedLocks(t *testing.T) {
	t.Parallel()
	const noOldest = "\nredlock_store_oldest_lock_age_seconds 0\n"
	env := newStore(t, "redis").env()
	for _, name := range []string{"scheduler", "leader/eu"} {
		runEnv(t, env, "acquire", name).mustSucceed(t)
	}
	const listed = `redlock_store_locks{state="held"} 2`
	startMonitor(t, env, "--long-lived", "scheduler", "--long-lived", "leader/*").await("metrics", listed, noOldest)
	if metrics := startMonitor(t, env, "--long-lived", "scheduler").await("metrics", listed); strings.Contains(metrics, noOldest) {
		t.Errorf("the lock leader/eu should count as the oldest:\n%s", metrics)
	}
	runEnv(t, env, "monitor", "--long-lived", "a*b").want(t, 64, "")
}

func TestMonitorShowsNoPasswordAndNoHandle(t *testing.T) {
	t.Parallel()
	servers := startRedis(t, 3)
	var urls []string
	for _, s := range servers {
		redisDo(t, s.URL(), "ACL", "SETUSER", "locks", "on", ">secret", "~*", "&*", "+@all")
		urls = append(urls, "redis://locks:secret@"+s.Addr())
	}
	env := []string{"REDLOCK_NODES=" + strings.Join(urls, ",")}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	handle := strings.TrimSpace(runEnv(t, env, "acquire", "--owner", "ann", "deploy").stdout)
	id, err := servers[0].Do(t.Context(), "GET", "redlock:{deploy}")
	must(t, err)
	redisDo(t, servers[0].URL(), "PERSIST", "redlock:{deploy}") // so that findings and advice name the lock
	redisDo(t, servers[2].URL(), "ACL", "SETUSER", "locks", "resetpass", ">other")
	secrets := []string{"secret", handle, id.(string)[:16]}

	m := startMonitor(t, env, "-v")
	m.await("", "<bdi>ann</bdi>", "none</span>", "check: login", "check: leases", "redlock break<", ">--now<", ">-- deploy<")
	m.wantNoSecrets(secrets...)
	must(t, servers[1].Kill())
	m.await("", "This list is stale")
	m.wantNoSecrets(secrets...)
}

func TestMonitorStartsWhileTheStoreIsDown(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"redis://u:secret@ADDR", "postgres://u:secret@ADDR/db", "etcd://u:secret@ADDR", "zk://u:secret@ADDR"} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			closed := startProxy(t, testaid.Serve(t, func(net.Conn) {}))
			must(t, closed.Refuse(true))
			m := startMonitor(t, testStore{url: strings.Replace(form, "ADDR", closed.Addr(), 1)}.env(), "-v")
			m.await("", "No lock can be acquired.", "To do:")
			m.wantNoSecrets("secret")
			m.Signal(syscall.SIGINT)
			m.WantExit(0)
		})
	}
}

func TestMonitorAddress(t *testing.T) {
	t.Parallel()
	// Without nodes the code would be 78, if the address were looked at later.
	for _, address := range []string{"7100", "localhost:http", "redis://u:secret@h:1"} {
		runEnv(t, []string{"REDLOCK_NODES="}, "monitor", "--listen", address).check(t, 64, onStderr.lacks("secret"))
	}
	if help := run(t, "monitor", "--help").stdout; !strings.Contains(help, `(default "127.0.0.1:7100")`) {
		t.Errorf("the default is not loopback:\n%s", help)
	}

	env := []string{"REDLOCK_NODES=" + ownServers(t, 1)[0]}
	first := startMonitor(t, env, "--json")
	var line monitorLine
	must(t, json.Unmarshal([]byte(first.url), &line))
	if r := runEnv(t, env, "monitor", "--listen", strings.Trim(strings.TrimPrefix(line.URL, "http:"), "/")); r.code != 78 {
		t.Errorf("on an address in use, got %+v, want exit code 78", r)
	}
	if said := first.Stderr.String(); said != "" {
		t.Errorf("on loopback the monitor said %q, want nothing", said)
	}
	startMonitor(t, env, "--listen", ":0").AwaitStderr("there is no access control")
}
