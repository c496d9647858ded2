package integration

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/replay"
)

// service is a row of the compatibility table in docs/redis.md, or a server that is close to one.
type service struct {
	rules []replay.Rule
	args  []string
	// twemproxy, unless 0, is the number of servers behind a real twemproxy.
	twemproxy int
	// url has %s for the address. Empty means the address alone.
	url string
	// checked and bestEffort are what the refusal says in each mode. Empty means that locks work.
	checked, bestEffort string
}

var (
	noConfig   = replay.Refuse("^CONFIG", "ERR unknown command 'CONFIG', with args beginning with: 'GET'")
	noACL      = replay.Refuse(`^AUTH \S+ `, "ERR wrong number of arguments for 'auth' command")
	cloudInfo  = replay.InfoWithout("master_replid", "master_replid2", "maxmemory", "maxmemory_policy")
	mayEvict   = []string{"--maxmemory", "100mb", "--maxmemory-policy", "volatile-lru"}
	noReplID   = replay.Info(`^master_replid:\w+`, "master_replid:"+strings.Repeat("0", 40))
	oneSection = replay.Refuse(`^INFO \w+ `, "ERR syntax error")
)

var services = map[string]service{
	"ElastiCache":   {rules: []replay.Rule{noConfig}, args: mayEvict},
	"ElastiCache 5": {rules: append(replay.Redis5(), noConfig), args: mayEvict},
	"ElastiCache 6.2": {args: mayEvict, rules: []replay.Rule{
		noConfig, oneSection, replay.Info("^redis_version:.*", "redis_version:6.2.6\r"),
		replay.InScripts(`if c[1] == 'PEXPIRE' and c[4] then return 'Wrong number of args calling Redis command From Lua script' end`),
	}},
	"ElastiCache Serverless":    {url: "redis+cluster://%s", rules: replay.Serverless(), checked: "TIME in scripts"},
	"Redis Cloud":               {rules: []replay.Rule{cloudInfo}, checked: "master_replid"},
	"Redis Cloud, sharded":      {url: "redis+cluster://%s", rules: []replay.Rule{cloudInfo, replay.CrossSlot}, checked: "master_replid"},
	"Upstash":                   {rules: []replay.Rule{replay.InfoWithout("run_id", "role", "master_replid")}, checked: "run_id"},
	"Dragonfly":                 {rules: replay.Dragonfly(), checked: "run_id"},
	"Azure Cache for Redis":     {rules: append(replay.Redis5(), noConfig, replay.InfoWithout("master_replid")), args: mayEvict, checked: "master_replid"},
	"Redis 5":                   {rules: replay.Redis5(), args: mayEvict},
	"Redis 5 with a password":   {url: "redis://:pw@%s/1", rules: replay.Redis5(), args: []string{"--requirepass", "pw"}},
	"Redis 4":                   {rules: replay.Redis4(), checked: "non deterministic", bestEffort: "non deterministic"},
	"Garnet":                    {rules: append(replay.Garnet(), noReplID), checked: "SET PXAT", bestEffort: "SET PXAT"},
	"Envoy":                     {rules: []replay.Rule{replay.Envoy}, checked: "proxy"},
	"Envoy, sharded":            {rules: []replay.Rule{replay.Envoy, replay.TwoShards}, checked: "proxy"},
	"Envoy before a Cluster":    {url: "redis+cluster://%s", rules: []replay.Rule{replay.Envoy, replay.CrossSlot}, checked: "--best-effort"},
	"twemproxy":                 {twemproxy: 1, checked: "proxy"},
	"twemproxy, sharded":        {url: "redis://:pw@%s", twemproxy: 3, args: []string{"--requirepass", "pw"}, checked: "proxy"},
	"twemproxy with a database": {url: "redis://%s/1", twemproxy: 1, checked: "no database 1", bestEffort: "no database 1"},
	"replica of Kvrocks": {
		rules: []replay.Rule{replay.Refuse("^EVAL", "READONLY You can't write against a read only slave.")}, checked: "replica", bestEffort: "replica",
	},
	"no ACL": {url: "redis://:pw@%s/1", rules: []replay.Rule{noACL}, args: []string{"--requirepass", "pw"}},
	"no scripts": {
		rules: []replay.Rule{replay.Refuse("^EVAL", "ERR scripting is turned off")}, checked: "EVAL", bestEffort: "EVAL",
	},
	"declared keys only": {checked: "PEXPIRE in scripts", bestEffort: "PEXPIRE in scripts", rules: []replay.Rule{
		replay.InScripts(`if c[1] == 'PEXPIRE' and not declared[c[2]] then return 'ERR an error that no client knows' end`),
	}},
	"one database":          {url: "redis://%s/1", args: []string{"--databases", "1"}, checked: "no database 1", bestEffort: "no database 1"},
	"no real master_replid": {rules: []replay.Rule{noReplID}, checked: "master_replid"},
}

func (s service) start(t *testing.T) []string {
	_, addr := s.startServers(t)
	return []string{s.urlOf(addr)}
}

func (s service) urlOf(addr string) string { return fmt.Sprintf(cmp.Or(s.url, "%s"), addr) }

// startServers returns the servers, and the address for clients.
func (s service) startServers(t *testing.T) (*redisServers, string) {
	rs := start(t, max(s.twemproxy, 1), s.args...)
	if s.twemproxy == 0 {
		return rs, replay.Start(t, rs.Servers[0].Addr(), s.rules...)
	}
	settings := map[string]string{"redis_auth": s.password(), "hash": "md5"} // the default hash keeps similar keys together
	return rs, fixture.StartTwemproxy(t, settings, lists.Map(rs.Servers, (*redisserver.Server).Addr)...)
}

func (s service) password() string {
	if at := slices.Index(s.args, "--requirepass"); at >= 0 {
		return s.args[at+1]
	}
	return ""
}

// inBothModes runs a test with a checked client, and with a best-effort client.
func inBothModes(t *testing.T, name string, test func(t *testing.T, bestEffort bool)) {
	for mode, bestEffort := range map[string]bool{"checked": false, "best effort": true} {
		t.Run(name+"/"+mode, func(t *testing.T) {
			t.Parallel()
			test(t, bestEffort)
		})
	}
}

func TestAServiceWorksOrIsRefusedAtTheStart(t *testing.T) {
	t.Parallel()
	for name, s := range services {
		inBothModes(t, name, func(t *testing.T, bestEffort bool) {
			says := s.checked
			if bestEffort {
				says = s.bestEffort
			}
			o := &redlock.Options{BestEffort: bestEffort, ConnectWait: connectWaitBeforeRefusal(says), TTL: longTTL, NodeTimeout: answerTime}
			if says == "" {
				wantWorks(t, s.start(t), o)
				return
			}
			lk := openBlank(t, s.start(t), o)
			wantUnfit(t, lk, says)
			if err := refusal(t, lk, "x"); strings.Contains(fmt.Sprint(err), "--best-effort") != (s.bestEffort == "") {
				t.Errorf("best effort must be suggested exactly where it works: %v", err)
			}
		})
	}
}

// wantWorks extends a lease, hands it to a waiting reader, keeps a name, lists the locks, and asks the doctor.
func wantWorks(t *testing.T, urls []string, o *redlock.Options) {
	lk, rival := open(t, urls, o), open(t, urls, o)
	held := mustAcquire(t, lk, "x", nil)
	fixture.Must(t, held.Extend(t.Context()))
	var waited atomic.Bool
	next := mustAcquire(t, rival, "x", &redlock.AcquireOptions{Mode: redlock.Shared, OnWait: func(redlock.Wait) {
		if !waited.Swap(true) {
			release(t, held)
		}
	}})
	if !waited.Load() || next.Token() <= held.Token() {
		t.Errorf("token %d after %d; waited: %v", next.Token(), held.Token(), waited.Load())
	}
	release(t, next)
	release(t, mustAcquire(t, lk, "x", &redlock.AcquireOptions{MinHold: time.Hour}))
	_, err := rival.TryAcquire(t.Context(), "x", nil)
	wantErrors(t, err, []error{redlock.ErrHeld})
	mustAcquire(t, lk, "y", nil)
	if listed, err := openBlank(t, urls, o).List(t.Context(), "*"); err != nil || len(listed) != 2 {
		t.Errorf("a new client lists %+v, %v; want x and y", listed, err)
	}
	findings, err := lk.Doctor(t.Context())
	fixture.Must(t, err)
	for _, f := range findings {
		fixture.Must(t, f.Err)
	}
}

// wantUnfit wants the errors for which the command exits with 78.
func wantUnfit(t *testing.T, lk *redlock.Locker, says string) {
	acquireErr := refusal(t, lk, "x")
	_, initErr := initNodes(t, lk, nil)
	errs := []error{acquireErr, initErr}
	findings, _ := lk.Doctor(t.Context())
	for _, f := range findings {
		if f.Err != nil && f.Node != "" {
			errs = append(errs, f.Err)
		}
	}
	if len(errs) == 2 {
		t.Errorf("the doctor objects to nothing: %v", findings)
	}
	for _, err := range errs {
		wantErrors(t, err, []error{redlock.ErrUnfit}, redlock.ErrNotPermitted)
		if !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("%v does not say %q", err, says)
		}
	}
}

func TestAWrongLoginWithoutACLIsNoOutage(t *testing.T) {
	t.Parallel()
	rules := []replay.Rule{noACL, replay.Refuse("^AUTH wrong", "ERR Invalid password")}
	for _, url := range []string{"redis://:wrong@%s", "redis://user:pw@%s"} {
		s := service{url: url, rules: rules, args: []string{"--requirepass", "pw"}}
		lk := openBlank(t, s.start(t), &redlock.Options{ConnectWait: endless})
		wantErrors(t, refusal(t, lk, "x"), []error{redlock.ErrNotPermitted})
	}
}

func TestALateAcquireOnDragonflyLeavesTheHolderAlone(t *testing.T) {
	t.Parallel()
	urls := services["Dragonfly"].start(t)
	held := mustAcquire(t, open(t, urls, &redlock.Options{BestEffort: true, NodeTimeout: answerTime}), "x", nil)
	node, err := fixture.OpenNode(urls[0], &redisnode.Options{BestEffort: true})
	fixture.Must(t, err)
	defer node.Close()
	keys := protocol.Keyspace{Namespace: "redlock"}
	_, err = node.Hello(t.Context(), protocol.Hello{Keys: keys, BestEffort: true})
	fixture.Must(t, err)
	late := protocol.Op{Kind: protocol.Acquire, Name: "x", ID: strings.Repeat("a", 32), Expires: 1}
	_, err = node.Call(t.Context(), &protocol.Call{Keys: keys, BestEffort: true, Ops: []protocol.Op{late}})
	fixture.Must(t, err)
	fixture.Must(t, held.Extend(t.Context()))
}

// The snapshot has the guard, and the trailer shows the same incarnation as before.
func TestARestartWithTheSameReplicationIDIsNoticed(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	address := replay.Start(t, rs.Servers[0].Addr(), replay.Info(`^master_replid:\w+`, "master_replid:"+strings.Repeat("7", 40)))
	proxy := fixture.Proxy(t, address)
	lk := open(t, []string{proxy.URL()}, &redlock.Options{ConnectWait: endless})
	warmUp(t, lk)
	rs.Text(0, "SAVE")
	proxy.Cut()
	rs.Kill(0)
	rs.Restart(0)
	wantErrors(t, refusal(t, lk, "x"), []error{redlock.ErrUnfit})
}

// INFO takes one section there, so the trailer differs.
func TestAnEvictionOnRedis62IsNoticed(t *testing.T) {
	t.Parallel()
	rs := start(t, 0)
	rs.Add(redisserver.Options{Program: otherServer(t, "redis-6.2"), Args: mayEvict})
	lk := rs.open(&redlock.Options{TTL: longTTL})
	mustAcquire(t, lk, "x", &redlock.AcquireOptions{NoRenew: true})
	rs.Text(0, "CONFIG", "SET", "maxmemory", "1")
	await.True(t, patience, "the lease is evicted", func() bool { return rs.held(0, "x") == "" })
	rs.Text(0, "CONFIG", "SET", "maxmemory", "100mb")
	_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: answerTime})
	wantErrors(t, err, []error{redlock.ErrQuarantined})
}

func TestAnUnknownErrorOfAServerThatHasWorkedIsAnOutage(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	unwell := replay.InScripts(`if c[1] == 'ZCOUNT' and real.call('EXISTS', 'unwell') == 1 then return 'ERR try later' end`)
	lk := open(t, []string{replay.Start(t, rs.Servers[0].Addr(), unwell)}, nil)
	rs.Text(0, "SET", "unwell", "1")
	wantErrors(t, lk.Nodes(t.Context())[0].Err, []error{redlock.ErrNoQuorum}, redlock.ErrUnfit)
}

// Otherwise its holders could not renew, although that needs no memory.
func TestAFullDragonflyStillVotes(t *testing.T) {
	t.Parallel()
	full := service{rules: []replay.Rule{
		replay.Refuse("^(SET|ZADD) ", "ERR Out of memory"), replay.InScripts(`if c[1] == 'SET' then return '-ERR Out of memory' end`),
	}}
	fixture.Must(t, openBlank(t, full.start(t), &redlock.Options{BestEffort: true}).Nodes(t.Context())[0].Err)
}
