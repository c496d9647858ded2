package integration

import (
	"errors"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
)

// These tests follow advice as an operator would, on servers that an application also uses.

// application is a program whose user and servers the locks share.
type application struct {
	user    string
	servers []*redisserver.Server
}

// startApplication creates the user on all servers, and stores the application's data through the first.
func startApplication(t *testing.T, user, rule string, servers ...*redisserver.Server) application {
	t.Helper()
	for _, s := range servers {
		askMember(t, s, append([]string{"ACL", "SETUSER", user, "on", ">pw"}, strings.Fields(rule)...)...)
	}
	a := application{user, servers}
	a.wantReply(t, "SET cart:1 book", "OK")
	return a
}

// loggedIn adds the application's credentials to a URL.
func (a application) loggedIn(address string) []string {
	return []string{strings.Replace(address, "//", "//"+url.UserPassword(a.user, "pw").String()+"@", 1)}
}

func (a application) wantReply(t *testing.T, command, want string) {
	t.Helper()
	if got := paste(t, a.servers[0], command, "-c", "--no-auth-warning", "--user", a.user, "--pass", "pw"); !strings.Contains(got, want) {
		t.Errorf("the application's %s returns %q, want %q", command, got, want)
	}
}

// wantWorking fails unless the application still has its data, and may write.
func (a application) wantWorking(t *testing.T) {
	t.Helper()
	a.wantReply(t, "GET cart:1", "book")
	a.wantReply(t, "SET cart:2 pen", "OK")
}

// paste enters a line in redis-cli, which splits it into words, and returns the output.
func paste(t *testing.T, s *redisserver.Server, line string, flags ...string) string {
	t.Helper()
	if _, err := exec.LookPath("redis-cli"); err != nil {
		t.Skip("this test needs redis-cli")
	}
	host, port, _ := net.SplitHostPort(s.Addr())
	cli := exec.CommandContext(t.Context(), "redis-cli", append([]string{"-h", host, "-p", port}, flags...)...)
	cli.Stdin = strings.NewReader(line + "\n")
	out, err := cli.CombinedOutput()
	if err != nil {
		t.Fatalf("redis-cli %s: %v: %s", line, err, out)
	}
	return strings.TrimSpace(string(out))
}

// runAdvised pastes the command at the end of advice into each server, and fails unless the reply contains want.
func runAdvised(t *testing.T, advice, want string, servers ...*redisserver.Server) (command string) {
	t.Helper()
	_, command, found := strings.Cut(advice, "run: ")
	if !found {
		t.Fatalf("the advice %q does not end with a command", advice)
	}
	for _, s := range servers {
		if got := paste(t, s, command); !strings.Contains(got, want) {
			t.Fatalf("%s returns %q, want %q", command, got, want)
		}
	}
	return command
}

// problemsOf returns the first problem that each check of Doctor finds.
func problemsOf(t *testing.T, lk *redlock.Locker) map[string]redlock.Finding {
	t.Helper()
	findings, _ := doctor(t, lk, 0)
	byCheck := make(map[string]redlock.Finding)
	for _, f := range slices.Backward(findings) {
		byCheck[f.Check] = f
	}
	return byCheck
}

// wantCured fails if one of the checks still finds a problem, or if locks do not work.
func wantCured(t *testing.T, lk *redlock.Locker, checks ...string) {
	t.Helper()
	found := problemsOf(t, lk)
	for _, check := range checks {
		if f, ok := found[check]; ok {
			t.Errorf("after following the advice, doctor still finds %+v", f)
		}
	}
	warmUp(t, lk)
}

func onEveryProgram(t *testing.T, test func(t *testing.T, program string)) {
	for _, name := range sentinelPrograms {
		t.Run(name, func(t *testing.T) {
			longUnless(t, name, sentinelPrograms[0])
			t.Parallel()
			test(t, sentinelProgram(t, name))
		})
	}
}

// usualRule is what most guides recommend for an application. Before Redis 7, a new user has all channels.
const usualRule = "~* resetchannels +@all -@dangerous"

func TestAdvisedPermissionsAreOnlyTheMissingOnes(t *testing.T) {
	t.Parallel()
	const ownKeys = "~cart:* resetchannels +@all"
	cases := map[string]struct {
		user, rule, database string
		options              redlock.Options
		commands             []string // one for each round
		says                 string
	}{
		"the usual rule": {user: "app", rule: usualRule, commands: []string{"ACL SETUSER app +info '&redlock:wake:*'"}},
		"best effort": {user: "app", rule: usualRule + " allchannels", options: redlock.Options{BestEffort: true},
			commands: []string{"ACL SETUSER app +info"}},
		"all channels": {user: "app", rule: "~* allchannels +@all -@pubsub", commands: []string{"ACL SETUSER app +publish +subscribe"}},
		"only reads and writes": {user: "app", rule: "~cart:* resetchannels +@read +@write", database: "/1", commands: []string{
			"ACL SETUSER app +select",
			"ACL SETUSER app +info +eval +evalsha '+script|load' '~redlock:*' +time +publish +subscribe",
			"ACL SETUSER app '&redlock:wake:*'",
		}},
		"plain keys": {user: "app", rule: ownKeys + " ~warm-up", options: redlock.Options{Namespace: "ci", PlainKeys: true},
			commands: []string{"ACL SETUSER app '~ci:*' '&ci:wake:*'"}, says: "a ~ pattern for the names of your locks"},
		"odd names": {user: `o'neil"`, rule: ownKeys, options: redlock.Options{Namespace: `é*`},
			commands: []string{`ACL SETUSER "o\x27neil\"" "~\xc3\xa9\\*:*" "&\xc3\xa9\\*:wake:*"`}},
	}
	onEveryProgram(t, func(t *testing.T, program string) {
		for name, c := range cases {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				s := fixture.StartServer(t, redisserver.Options{Program: program})
				app := startApplication(t, c.user, c.rule, s)
				c.options.NodeTimeout = nodeTimeout
				connect := func() *redlock.Locker { return openBlank(t, app.loggedIn(s.URL()+c.database), &c.options) }
				for _, want := range c.commands {
					found := problemsOf(t, connect())
					advice := found["login"].Remedy + found["permissions"].Remedy + found["identity"].Remedy
					if got := runAdvised(t, advice, "OK", s); got != want || !strings.Contains(advice, c.says) {
						t.Errorf("the advice is %q, want %q and the command %s", advice, c.says, want)
					}
				}
				lk := connect()
				declare(t, lk)
				wantCured(t, lk, "login", "permissions", "identity")
				app.wantWorking(t)
			})
		}
	})
}

// Redis refuses the whole ACL SETUSER if it names a command that is disabled.
func TestAdvisedPermissionsLeaveOutDisabledCommands(t *testing.T) {
	t.Parallel()
	s := fixture.StartServer(t, server("--rename-command", "SCAN", ""))
	app := startApplication(t, "app", usualRule, s)
	lk := openBlank(t, app.loggedIn(s.URL()), &redlock.Options{NodeTimeout: nodeTimeout})
	runAdvised(t, problemsOf(t, lk)["permissions"].Remedy, "OK", s)
	declare(t, lk)
	warmUp(t, lk)
	app.wantWorking(t)
}

// The user has the keys that Doctor tries, but not all that a client reads.
func TestAdviceFindsAPermissionThatDoctorCannotName(t *testing.T) {
	t.Parallel()
	s := fixture.StartServer(t, redisserver.Options{})
	app := startApplication(t, "app", "~cart:* ~redlock:no* allchannels +@all", s)
	lk := openBlank(t, app.loggedIn(s.URL()), &redlock.Options{NodeTimeout: nodeTimeout})
	runAdvised(t, problemsOf(t, lk)["permissions"].Remedy, "redlock:", s)
	app.wantWorking(t)
}

func TestAdviceForACluster(t *testing.T) {
	t.Parallel()
	onEveryProgram(t, func(t *testing.T, program string) {
		c := startCluster(t, redisserver.ClusterOptions{Program: program, Shards: 1, Replicas: 1, NodeTimeout: calmTimeout})
		replicas, err := c.Replicas(clusterContext(t), c.master(t, struckSlot))
		fixture.Must(t, err)
		askMember(t, replicas[0], "CONFIG", "SET", "cluster-node-timeout", "60000")
		app := startApplication(t, "app", "~* allchannels +@all -config -cluster", c.Servers()...)
		found := problemsOf(t, open(t, app.loggedIn(c.URL()), nil))
		runAdvised(t, found["identity"].Remedy, "OK", c.Servers()...)
		runAdvised(t, found["failover"].Remedy, "OK", c.Servers()...)

		lk := open(t, app.loggedIn(c.URL()), nil)
		held := mustAcquire(t, lk, "held", nil)
		runAdvised(t, problemsOf(t, lk)["failover"].Remedy, "OK", replicas...)
		wantCured(t, lk, "identity", "failover")
		fixture.Must(t, held.Extend(t.Context()))
		app.wantWorking(t)
	})
}

func TestAdviceForSentinels(t *testing.T) {
	t.Parallel()
	onEveryProgram(t, func(t *testing.T, program string) {
		s := sentinelStart(t, redisserver.SentinelOptions{Program: program, DownAfter: sentinelsStay})
		app := startApplication(t, "app", "~* allchannels +@all", s.Servers()...)
		// asFinder creates a user who may only find the master, which is all that an application needs.
		asFinder := func(user string, rules ...string) string {
			for _, sentinel := range s.Sentinels() {
				sentinelDo(t, sentinel, append([]string{"ACL", "SETUSER", user, "on", ">pw", "+sentinel|get-master-addr-by-name"}, rules...)...)
			}
			return "?sentinel_password=pw&sentinel_username=" + user
		}
		connect := func(url string) *redlock.Locker {
			return openBlank(t, app.loggedIn(url), &redlock.Options{NodeTimeout: nodeTimeout})
		}
		declare(t, connect(s.URL()))

		url := s.URL() + asFinder("finder")
		const want = "ACL SETUSER finder '+sentinel|myid' '+sentinel|master' '+sentinel|sentinels'"
		if got := runAdvised(t, problemsOf(t, connect(url))["login"].Remedy, "OK", s.Sentinels()...); got != want {
			t.Errorf("the command is %s, want %s", got, want)
		}
		wantCured(t, connect(url), "login", "sentinels")

		url = s.onlyFirst() + asFinder("blind", "+sentinel|myid", "+sentinel|master")
		findings, _ := doctor(t, connect(url), 1)
		runAdvised(t, findings[0].Text, "OK", s.Sentinels()...)
		wantCured(t, connect(url), "login")
		sentinelDoctorFinds(t, &sentinelClient{Locker: connect(url)}, redlock.Finding{Check: "sentinels", Severity: redlock.SeverityOK})

		misnamed := problemsOf(t, connect(s.changed(redisserver.MasterName, "other")))
		runAdvised(t, misnamed["mode"].Remedy, redisserver.MasterName, s.Sentinels()...)

		app.wantWorking(t)
		if got := paste(t, s.Sentinels()[0], "SENTINEL GET-MASTER-ADDR-BY-NAME "+redisserver.MasterName, "--user", "finder", "--pass", "pw"); !strings.Contains(got, "127.0.0.1") {
			t.Errorf("the application asks for the master and gets %q, want its address", got)
		}
	})
}

func TestAdviceAfterAFailedSnapshot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := fixture.StartServer(t, redisserver.Options{Dir: dir, Args: []string{"--save", "3600 1"}})
	app := startApplication(t, "app", "~* allchannels +@all", s)
	lk := open(t, app.loggedIn(s.URL()), nil)
	awaitSnapshot := func(status string) {
		await.True(t, patience, "the snapshot has the status "+status, func() bool {
			return strings.Contains(askMember(t, s, "INFO", "persistence").(string), "rdb_last_bgsave_status:"+status)
		})
	}
	obstacle := filepath.Join(dir, "dump.rdb")
	fixture.Must(t, os.Mkdir(obstacle, 0o700))
	askMember(t, s, "BGSAVE")
	awaitSnapshot("err")
	advice := problemsOf(t, lk)["writes"].Remedy
	fixture.Must(t, os.Remove(obstacle))
	runAdvised(t, advice, "Background saving started", s)
	awaitSnapshot("ok")
	wantCured(t, lk, "writes", "persistence")
	app.wantWorking(t)
}

func TestAdviceForADurableServerWithoutItsAOF(t *testing.T) {
	t.Parallel()
	s := fixture.StartServer(t, server("--appendonly", "yes", "--appendfsync", "always"))
	app := startApplication(t, "app", "~* allchannels +@all", s)
	lk := openBlank(t, app.loggedIn(s.URL()), &redlock.Options{NodeTimeout: nodeTimeout})
	_, err := initNodes(t, lk, &redlock.InitOptions{Force: true, Durable: true})
	fixture.Must(t, err)
	askMember(t, s, "CONFIG", "SET", "appendonly", "no")
	runAdvised(t, problemsOf(t, lk)["persistence"].Text, "OK", s)
	awaitRecovery(t, lk)
	wantCured(t, lk, "persistence")
	app.wantWorking(t)
}

// Each refusal gets its own remedy, and none that would weaken a protection.
func TestAdviceForRefusedWrites(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{"maxmemory": "raise maxmemory", "min-replicas-to-write": "keep min-replicas-to-write"} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			s := fixture.StartServer(t, redisserver.Options{})
			app := startApplication(t, "app", "~* allchannels +@all", s)
			lk := open(t, app.loggedIn(s.URL()), nil)
			askMember(t, s, "CONFIG", "SET", setting, "1")
			if got := problemsOf(t, lk)["writes"].Remedy; !strings.Contains(got, want) {
				t.Errorf("the advice is %q, want %q", got, want)
			}
			if setting == "maxmemory" {
				askMember(t, s, "CONFIG", "SET", setting, "100mb")
			} else {
				fixture.StartServer(t, server("--replicaof", "127.0.0.1", sentinelPort(s)))
			}
			awaitRecovery(t, lk)
			app.wantWorking(t)
		})
	}
}

func TestAdviceForACacheCountsEvictions(t *testing.T) {
	t.Parallel()
	onEveryProgram(t, func(t *testing.T, program string) {
		s := fixture.StartServer(t, redisserver.Options{Program: program, Args: []string{"--maxmemory-policy", "allkeys-lru"}})
		askMember(t, s, "SET", "page", "html")
		askMember(t, s, "CONFIG", "SET", "maxmemory", "1")
		await.True(t, patience, "the page is evicted", func() bool { return askMember(t, s, "DBSIZE") == int64(0) })
		askMember(t, s, "CONFIG", "SET", "maxmemory", "100mb")
		f := problemsOf(t, openBlank(t, []string{s.URL()}, bestEffort))["eviction"]
		if !strings.HasSuffix(f.Text, "keys evicted so far: 1") || strings.Contains(f.Remedy, "noeviction") || !strings.Contains(f.Remedy, "#replacing-a-server") {
			t.Errorf("got %+v, want the count of evicted keys, and the procedure for moving instead of noeviction", f)
		}
	})
}

func TestAdviceForARunningServerIsNotToStartIt(t *testing.T) {
	t.Parallel()
	for refusal, c := range map[string]struct{ command, want string }{
		"BUSY":                  {`EVAL "while true do end" 0`, "wait for the script"},
		"max number of clients": {"CONFIG SET maxclients 1", "raise the server's maxclients"},
	} {
		t.Run(refusal, func(t *testing.T) {
			t.Parallel()
			s := fixture.StartServer(t, server("--lua-time-limit", "10"))
			conn, err := net.Dial("tcp", s.Addr())
			fixture.Must(t, err)
			defer conn.Close()
			_, err = conn.Write([]byte(c.command + "\r\n"))
			fixture.Must(t, err)
			await.True(t, patience, "the server refuses with "+refusal, func() bool {
				_, err := s.Do(t.Context(), "PING")
				return err != nil && strings.Contains(err.Error(), refusal)
			})
			_, _ = examine(t, openBlank(t, []string{s.URL()}, &redlock.Options{}), func(findings []redlock.Finding) error {
				if f := findings[0]; !strings.Contains(f.Text, refusal) || strings.Contains(f.Text, "SHUTDOWN") || !strings.Contains(f.Remedy, c.want) {
					return errors.New("want no other advice than to " + c.want)
				}
				return nil
			})
		})
	}
}
