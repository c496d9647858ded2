package integration

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/clockshim"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/fixture"
)

// defect is something wrong with the third of three nodes, and what Doctor is to
// find: nothing else.
type defect struct {
	third redisserver.Options
	// spoil makes the third node ill. It returns the URL under which clients are to
	// look for it, or nothing for its own.
	spoil func(*testing.T, *redisServers) string
	finds []string // severity, check: part of the text
}

func does(commands ...string) func(*testing.T, *redisServers) string {
	return func(_ *testing.T, rs *redisServers) string {
		for _, c := range commands {
			if err := rs.Do(2, strings.Split(c, " ")...).Error(); err != nil {
				rs.T.Fatal(err)
			}
		}
		return ""
	}
}

// as makes a user, and returns the URL of the third node for it.
func as(rights ...string) func(*testing.T, *redisServers) string {
	return func(_ *testing.T, rs *redisServers) string {
		rs.Text(2, append([]string{"ACL", "SETUSER", "u", "on", ">pw", "~redlock:*", "resetchannels", "&redlock:wake:*", "+@all"}, rights...)...)
		return "redis://u:pw@" + rs.Servers[2].Addr()
	}
}

// defects are by what is wrong. Those of clocks are in TestDoctorOfClocks.
var defects = map[string]defect{
	"nothing": {},
	"killed":  {spoil: func(_ *testing.T, rs *redisServers) string { rs.Kill(2); return "" }, finds: []string{"failure, reachable: connection refused"}},
	"frozen":  {spoil: func(_ *testing.T, rs *redisServers) string { rs.Freeze(2); return "" }, finds: []string{"failure, reachable: does not answer"}},
	"no TLS there": {spoil: func(_ *testing.T, rs *redisServers) string { return "rediss://" + rs.Servers[2].Addr() },
		finds: []string{"failure, reachable: does the server speak TLS?"}},
	"TLS there": {spoil: func(t *testing.T, _ *redisServers) string { return "redis://" + secured(t).Addr() },
		finds: []string{"failure, reachable: connection reset by peer"}},
	"unknown authority": {spoil: func(t *testing.T, _ *redisServers) string { return secured(t).URL() },
		finds: []string{"failure, reachable: certificate signed by unknown authority"}},
	"no such database": {spoil: func(_ *testing.T, rs *redisServers) string { return rs.Servers[2].URL() + "/99" }, finds: []string{"failure, mode: no database 99"}},
	"no password":      {spoil: does("CONFIG SET requirepass pw"), finds: []string{"failure, login: NOAUTH"}},
	"wrong password":   {spoil: wrongPassword, finds: []string{"failure, login: WRONGPASS"}},
	"no PEXPIRE":       {spoil: as("-pexpire"), finds: []string{"failure, permissions: not permitted: PEXPIRE"}},
	"no SET, no DEL":   {spoil: as("-set", "-del"), finds: []string{"failure, permissions: not permitted: DEL, SET"}},
	"no INFO":          {spoil: as("-info"), finds: []string{"failure, permissions: not permitted: INFO"}},
	"no scripts":       {spoil: as("-@scripting"), finds: []string{"failure, permissions: not permitted: EVAL, EVALSHA, SCRIPT LOAD"}},
	"no keys":          {spoil: as("resetkeys", "~other"), finds: []string{"failure, permissions: not permitted on the keys and channels of the namespace: EVAL, EVALSHA, DEL, EXISTS, GET,"}},
	"no PUBLISH":       {spoil: as("-publish"), finds: []string{"failure, permissions: not permitted: PUBLISH"}},
	"no SUBSCRIBE":     {spoil: as("-subscribe"), finds: []string{"failure, permissions: not permitted: SUBSCRIBE"}},
	"no channels":      {spoil: as("resetchannels"), finds: []string{"failure, permissions: not permitted on the keys and channels of the namespace: PUBLISH, SUBSCRIBE"}},
	"no sorted sets":   {spoil: as("-@sortedset"), finds: []string{"failure, permissions: not permitted: ZADD, ZCARD, ZCOUNT, ZRANGE, ZRANGEBYSCORE, ZRANK, ZREM, ZSCORE"}},
	"no HGETALL":       {spoil: as("-hgetall")},
	"no SCAN":          {spoil: as("-scan"), finds: []string{"hint, permissions: not permitted: SCAN; redlock list does not work"}},
	"no EVALSHA":       {spoil: as("-evalsha"), finds: []string{"hint, permissions: not permitted: EVALSHA; each call sends the whole script"}},
	"no CONFIG":        {spoil: as("-config")},
	"cluster":          {spoil: func(t *testing.T, _ *redisServers) string { return serverURL("--cluster-enabled", "yes")(t) }, finds: []string{"failure, mode: cluster"}},
	"sentinel":         {spoil: func(t *testing.T, _ *redisServers) string { return startSentinel(t) }, finds: []string{"failure, mode: sentinel"}},
	"replica": {spoil: func(_ *testing.T, rs *redisServers) string {
		return does("REPLICAOF "+replicaOf(rs.Servers[0].Addr()))(nil, rs)
	}, finds: []string{"failure, role: which is a node itself"}},
	"same server":       {spoil: twinOfTheFirst, finds: []string{"failure, distinct: it is the same server as 127.0.0.1:"}},
	"may evict":         {spoil: does("CONFIG SET maxmemory 100mb", "CONFIG SET maxmemory-policy allkeys-lru"), finds: []string{"hint, eviction: evicts keys when it is full"}},
	"evicts, unlimited": {spoil: does("CONFIG SET maxmemory-policy allkeys-lru")},
	"limited":           {spoil: does("CONFIG SET maxmemory 100mb")},
	"out of memory":     {spoil: does("CONFIG SET maxmemory 1"), finds: []string{"failure, writes: OOM"}},
	"too few replicas":  {spoil: does("CONFIG SET min-replicas-to-write 1"), finds: []string{"failure, writes: NOREPLICAS"}},
	"guard of another":  {spoil: does("DEL redlock:node", "HSET redlock:node a b"), finds: []string{"failure, keys: redlock:node"}},
	"guard is text":     {spoil: does("SET redlock:node hello"), finds: []string{"failure, keys: redlock:node"}},
	"tokens of another": {spoil: does("SET redlock:counters x"), finds: []string{"failure, keys: redlock:counters"}},
	"credit of another": {spoil: does("SET redlock:quarantine x"), finds: []string{"warning, keys: redlock:quarantine"}},
	"another MaxTTL":    {spoil: showing(2, "|30000|", "|20000|"), finds: []string{"failure, configuration: max TTL in ms: 30000 here, 20000 on the node"}},
	"another quorum":    {spoil: showing(2, "|3|2|", "|3|3|"), finds: []string{"failure, configuration: quorum: 2 here, 3 on the node"}},
	"passed by":         {spoil: passedBy, finds: []string{"failure, configuration: outdated: it has the configuration of epoch 1, but other nodes have epoch 2"}},
	"blank":             {spoil: does("FLUSHALL"), finds: []string{"failure, declared: restarted empty or lost its data; votes in 45.3s"}},
	"restarted": {third: server("--appendonly", "yes"), spoil: func(_ *testing.T, rs *redisServers) string { rs.Restart(2); return "" },
		finds: []string{"failure, quarantine: restarted, or its data was replaced; votes in 45.3s from when the first client uses it"}},
	"blank, and met":     {spoil: flushedAndMet, finds: []string{"failure, quarantine: restarted empty or lost its data"}},
	"counters by clock":  {spoil: does("SET redlock:byclock 1"), finds: []string{"hint, counters: tokens continued from the server's clock"}},
	"no snapshot":        {third: server("--save", "3600 1", "--stop-writes-on-bgsave-error", "no"), spoil: failSnapshot, finds: []string{"warning, persistence: the last snapshot failed"}},
	"stopped by its RDB": {third: server("--save", "3600 1"), spoil: failSnapshot, finds: []string{"failure, writes: MISCONF", "warning, persistence: the last snapshot failed"}},
	"AOF":                {third: server("--appendonly", "yes", "--appendfsync", "always")},
	"durable":            {third: server("--appendonly", "yes", "--appendfsync", "always"), spoil: markedDurable("appendfsync always")},
	"durable no more":    {third: server("--appendonly", "yes", "--appendfsync", "always"), spoil: markedDurable("appendfsync everysec"), finds: []string{"warning, persistence: although the server is marked as durable: appendfsync is everysec, not always"}},
	"durable at times":   {third: server("--appendonly", "yes", "--appendfsync", "always"), spoil: markedDurable("no-appendfsync-on-rewrite yes"), finds: []string{"warning, persistence: although the server is marked as durable: no-appendfsync-on-rewrite is yes"}},
	"durable, no log":    {third: server("--appendonly", "yes", "--appendfsync", "always"), spoil: markedDurable("appendonly no"), finds: []string{"failure, persistence: marked as durable, but the AOF is off"}},
	"durable, restarted": {third: server("--appendonly", "yes", "--appendfsync", "always"), spoil: func(t *testing.T, rs *redisServers) string {
		defer rs.Restart(2)
		return markedDurable("appendfsync always")(t, rs)
	}},
	"endless lease": {spoil: does("SET redlock:{n} x"), finds: []string{`warning, leases: "n"`}},
}

func server(args ...string) redisserver.Options { return redisserver.Options{Args: args} }

// secured starts a server whose certificate authority the client does not know.
func secured(t *testing.T) *redisserver.Server {
	t.Helper()
	ca := certs.New(t)
	pair := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1")
	return fixture.StartServer(t, redisserver.Options{TLS: &redisserver.TLS{Cert: pair.Cert, Key: pair.Key, CA: ca.File}})
}

func twinOfTheFirst(t *testing.T, rs *redisServers) string {
	return fixture.Proxy(t, rs.Servers[0].Addr()).URL()
}

func wrongPassword(t *testing.T, rs *redisServers) string {
	does("CONFIG SET requirepass another")(t, rs)
	return "redis://:pw@" + rs.Servers[2].Addr()
}

// showing changes a part of the configuration that a node shows.
func showing(i int, ours, theirs string) func(*testing.T, *redisServers) string {
	return func(t *testing.T, rs *redisServers) string {
		guard := rs.Text(i, "GET", "redlock:node")
		other := strings.Replace(guard, ours, theirs, 1)
		if other == guard {
			t.Fatalf("%s is not in %s", ours, guard)
		}
		rs.Text(i, "SET", "redlock:node", other)
		return ""
	}
}

// markedDurable is a node that somebody has marked as durable, and then set up otherwise.
func markedDurable(setting string) func(*testing.T, *redisServers) string {
	return func(t *testing.T, rs *redisServers) string {
		lk := openBlank(t, rs.URLs(), &redlock.Options{Cluster: doctorCluster, NodeTimeout: nodeTimeout})
		if states, _ := initNodes(t, lk, &redlock.InitOptions{Durable: true}); !states[2].Durable {
			t.Fatalf("Init returned %+v for the third node, want it durable", states[2])
		}
		return does("CONFIG SET "+setting)(t, rs)
	}
}

// passedBy is a node that has the configuration from before a change.
func passedBy(t *testing.T, rs *redisServers) string {
	for i := range 2 {
		showing(i, "|1|2|3|", "|2|2|3|")(t, rs)
	}
	return showing(2, "|30000|", "|20000|")(t, rs)
}

// flushedAndMet is a node whose quarantine has begun.
func flushedAndMet(t *testing.T, rs *redisServers) string {
	does("FLUSHALL")(t, rs)
	lk := openBlank(t, rs.URLs(), &redlock.Options{Cluster: doctorCluster, NodeTimeout: nodeTimeout})
	warmUp(t, lk)
	await.True(t, patience, "the node is in quarantine", func() bool {
		return strings.HasPrefix(rs.Text(2, "GET", "redlock:node"), "quarantine:")
	})
	return ""
}

func failSnapshot(t *testing.T, rs *redisServers) string {
	dir, err := rs.Do(2, "CONFIG", "GET", "dir").AsStrMap()
	if err == nil {
		err = os.RemoveAll(dir["dir"])
	}
	if err != nil {
		t.Fatal(err)
	}
	return ""
}

// doctorCluster is the cluster of all nodes here: a proxy must not make them others.
const doctorCluster = "sick"

// startThree starts three servers, the third with options of its own, declares
// them, and leaves a lease on them.
func startThree(t *testing.T, rest, third redisserver.Options) *redisServers {
	t.Helper()
	rs := start(t, 0)
	rs.Add(rest)
	rs.Add(rest)
	rs.addThird(third)
	return rs
}

// addThird completes two blank servers as startThree does.
func (rs *redisServers) addThird(third redisserver.Options) {
	t := rs.T
	t.Helper()
	if slices.Contains(third.Args, "--save") {
		third.Dir = filepath.Join(t.TempDir(), "data")
		if err := os.Mkdir(third.Dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	rs.Add(third)
	lk := openBlank(t, rs.URLs(), &redlock.Options{Cluster: doctorCluster, NodeTimeout: nodeTimeout})
	declare(t, lk)
	l := mustAcquire(t, lk, "held", nil)
	rs.awaitLease("held", rs.All()...)
	if _, err := l.Handle(); err != nil {
		t.Fatal(err)
	}
	closeLocker(t, lk) // or it might write to a node that the test has spoiled
	for _, i := range rs.All() {
		// An Init that has timed out begins a quarantine, and the next one leaves this mark, which Doctor would report.
		fixture.Must(t, rs.Do(i, "DEL", "redlock:byclock").Error())
	}
}

// examine returns what Doctor finds, and its error. It fails the test unless the findings pass check. Doctor asks
// each node only once, so findings that fail the check and report a timeout are no verdict yet.
func examine(t *testing.T, lk *redlock.Locker, check func([]redlock.Finding) error) (findings []redlock.Finding, err error) {
	t.Helper()
	await.True(t, patience, "the nodes answer Doctor in time", func() bool {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
		defer cancel()
		findings, err = lk.Doctor(ctx)
		wrong := check(findings)
		if wrong == nil {
			return true
		}
		t.Logf("%v; doctor returns %+v, %v", wrong, findings, err)
		if !timeoutText.MatchString(fmt.Sprint(problems(findings))) {
			t.FailNow()
		}
		return false
	})
	return findings, err
}

var timeoutText = regexp.MustCompile(`i/o timeout|deadline exceeded|does not answer|clients wait for its answer|did not finish`)

// problems leaves out the findings that say that all is well.
func problems(findings []redlock.Finding) []redlock.Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f redlock.Finding) bool { return f.Severity == redlock.SeverityOK })
}

// reachesAllBut is a check that no more nodes are slow or hard to reach than the test has arranged.
func reachesAllBut(arranged int) func([]redlock.Finding) error {
	return func(findings []redlock.Finding) error {
		if slices.ContainsFunc(findings, func(f redlock.Finding) bool { return strings.Contains(f.Text, "did not finish") }) {
			return errors.New("a search has run out of time")
		}
		unreachable := slices.DeleteFunc(problems(findings), func(f redlock.Finding) bool { return f.Check != "reachable" })
		if len(unreachable) > arranged {
			return fmt.Errorf("%d nodes are hard to reach, want %d", len(unreachable), arranged)
		}
		return nil
	}
}

// doctor returns the problems that Doctor finds, and its error.
func doctor(t *testing.T, lk *redlock.Locker, unreachable int) ([]redlock.Finding, error) {
	t.Helper()
	findings, err := examine(t, lk, reachesAllBut(unreachable))
	return problems(findings), err
}

// wantFinding fails unless Doctor has a certain finding.
func wantFinding(t *testing.T, lk *redlock.Locker, what string, wanted func(redlock.Finding) bool) {
	t.Helper()
	_, _ = examine(t, lk, func(findings []redlock.Finding) error {
		if !slices.ContainsFunc(findings, wanted) {
			return errors.New("doctor does not find " + what)
		}
		return nil
	})
}

// wantFindings compares findings with "severity, check: part of the text", of a
// node, or of all if none is named.
func wantFindings(t *testing.T, findings []redlock.Finding, node string, want []string) {
	t.Helper()
	var got []string
	for _, f := range findings {
		i := len(got)
		got = append(got, fmt.Sprintf("%s %s, %s: %s", f.Node, f.Severity, f.Check, f.Text))
		if f.Remedy == "" || f.Node != node && f.Node != "" {
			t.Errorf("no remedy, or not about %s: %+v", node, f)
		}
		if (f.Err != nil) != (f.Severity == redlock.SeverityFailure && f.Node != "") {
			t.Errorf("the error of %+v", f)
		}
		if i >= len(want) {
			continue
		}
		what, text, _ := strings.Cut(want[i], ": ")
		if what != fmt.Sprintf("%s, %s", f.Severity, f.Check) || !strings.Contains(f.Text, text) {
			t.Errorf("got %q, want %q", got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestDoctor makes each check fail on a real server, and no other. Two nodes go on
// voting, so that there is no error.
func TestDoctor(t *testing.T) {
	t.Parallel()
	// Most of a Doctor's time is waiting, so several run at once. They take turns with the healthy servers.
	healthy := make(chan *redisServers, 10)
	for range cap(healthy) {
		healthy <- start(t, 2)
	}
	names := slices.Sorted(maps.Keys(defects))
	inParallel(cap(healthy), len(names), func(i int) {
		a, pair := defects[names[i]], <-healthy
		defer func() { healthy <- pair }()
		t.Run(names[i], func(t *testing.T) {
			rs := pair.sharedWith(t)
			rs.Inject(fault.Flush, rs.All()...)
			rs.addThird(a.third)
			urls := rs.URLs()
			if a.spoil != nil {
				if url := a.spoil(t, rs); url != "" {
					urls[2] = url
				}
			}
			if slices.Contains(a.third.Args, "--save") {
				does("SET redlock:other x", "BGSAVE")(t, rs)
				await.True(t, patience, "the snapshot has failed", func() bool {
					return strings.Contains(rs.Text(2, "INFO", "persistence"), "rdb_last_bgsave_status:err")
				})
			}
			lk := openBlank(t, urls, &redlock.Options{Cluster: doctorCluster, NodeTimeout: nodeTimeout})
			findings, err := examine(t, lk, func(findings []redlock.Finding) error {
				if n := len(problems(findings)); n > len(a.finds) {
					return fmt.Errorf("%d problems, want %d", n, len(a.finds))
				}
				for _, want := range a.finds {
					if _, text, _ := strings.Cut(want, ": "); !strings.Contains(fmt.Sprint(problems(findings)), text) {
						return fmt.Errorf("doctor does not find %q", want)
					}
				}
				return nil
			})
			if err != nil {
				t.Error(err)
			}
			findings = problems(findings)
			wantFindings(t, findings, lk.Nodes(t.Context())[2].Node, a.finds)
			for _, f := range findings {
				if strings.Contains(fmt.Sprintf("%+v", f), "pw@") {
					t.Errorf("a password is told: %+v", f)
				}
			}
		})
	})
}

func TestDoctorOfASlowNode(t *testing.T) {
	testaid.Nightly(t, "the node must answer after the node timeout, but within the second that a login may take")
	t.Parallel()
	rs := startThree(t, redisserver.Options{}, redisserver.Options{})
	slow := fixture.Proxy(t, rs.Servers[2].Addr())
	slow.SetDelay(faultproxy.ToServer, 600*time.Millisecond)
	lk := openBlank(t, append(rs.URLs()[:2], slow.URL()), &redlock.Options{Cluster: doctorCluster, NodeTimeout: shortTimeout})
	findings, err := examine(t, lk, func(findings []redlock.Finding) error {
		if found := problems(findings); len(found) != 1 || found[0].Severity != redlock.SeverityWarning {
			return errors.New("want one warning")
		}
		return nil
	})
	fixture.Must(t, err)
	wantFindings(t, problems(findings), slow.Addr()+"/0", []string{"warning, reachable: clients wait for its answer for 500ms at most"})
}

// TestDoctorChangesNothing, not even while it finds out that nothing is wrong.
func TestDoctorChangesNothing(t *testing.T) {
	t.Parallel()
	rs := startThree(t, redisserver.Options{}, redisserver.Options{})
	changes := func() (all []string) {
		for i := range rs.Servers {
			for line := range strings.Lines(rs.Text(i, "INFO", "persistence")) {
				if strings.HasPrefix(line, "rdb_changes_since_last_save:") {
					all = append(all, line)
				}
			}
		}
		return all
	}
	for _, plain := range []bool{false, true} {
		lk := openBlank(t, rs.URLs(), &redlock.Options{Cluster: doctorCluster, PlainKeys: plain, NodeTimeout: nodeTimeout, Namespace: map[bool]string{true: "other"}[plain]})
		before := changes()
		if _, err := doctor(t, lk, 0); (err != nil) != plain { // plain: blank nodes
			t.Errorf("plain keys %v: got error %v, want an error only with plain keys", plain, err)
		}
		if after := changes(); !slices.Equal(before, after) || len(after) != 3 {
			t.Errorf("plain keys %v: %q became %q", plain, before, after)
		}
	}
}

// TestDoctorOfClocks: to be off is only worth knowing; what does not run as fast
// as it should is to be fixed.
func TestDoctorOfClocks(t *testing.T) {
	testaid.Nightly(t, "Doctor needs quick answers to be certain of a clock")
	t.Parallel()
	const ahead = time.Hour + 500*time.Millisecond // not near where the text changes
	for name, tt := range map[string]struct {
		all   bool // of all nodes, not of the third
		spoil func(*clockshim.Clock)
		finds []string
	}{
		"true":        {spoil: func(*clockshim.Clock) {}},
		"ahead":       {spoil: func(c *clockshim.Clock) { c.Jump(ahead) }, finds: []string{"hint, time: 1h0m0."}},
		"behind":      {spoil: func(c *clockshim.Clock) { c.Jump(-ahead) }, finds: []string{"hint, time: -1h0m0."}},
		"has stopped": {spoil: (*clockshim.Clock).Freeze, finds: []string{"warning, clock: has stopped"}},
		"fast":        {spoil: func(c *clockshim.Clock) { c.Rate(1.08) }, finds: []string{"warning, clock: runs fast, by "}},
		"slow":        {spoil: func(c *clockshim.Clock) { c.Rate(0.92) }, finds: []string{"warning, clock: runs slow, by "}},
		"slewed":      {spoil: func(c *clockshim.Clock) { c.Rate(1.0005) }},
		"all ahead":   {all: true, spoil: func(c *clockshim.Clock) { c.Jump(ahead) }, finds: []string{"hint, local time: -1h0m0."}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clock := fixture.NewClock(t)
			rest := redisserver.Options{}
			if tt.all {
				rest.Clock = clock
			}
			rs := startThree(t, rest, redisserver.Options{Clock: clock})
			lk := openBlank(t, rs.URLs(), &redlock.Options{Cluster: doctorCluster, NodeTimeout: nodeTimeout})
			tt.spoil(clock)
			// Doctor watches a clock for a second, and reports only what is certain. An error of 8 % is
			// certain to exceed the permitted 1 % unless its two readings take 70 ms.
			var findings []redlock.Finding
			var err error
			trial.Once(t, func() error {
				return trial.Timed(60*time.Millisecond, func() error {
					if findings, err = doctor(t, lk, 0); len(findings) < len(tt.finds) {
						return fmt.Errorf("doctor finds %+v, want %q", findings, tt.finds)
					}
					return nil
				})
			})
			if err != nil {
				t.Error(err)
			}
			// A clock that runs off is soon off as well.
			if slices.ContainsFunc(findings, func(f redlock.Finding) bool { return f.Check == "clock" }) {
				findings = slices.DeleteFunc(findings, func(f redlock.Finding) bool { return f.Check == "time" })
			}
			wantFindings(t, findings, rs.Servers[2].Addr()+"/0", tt.finds)
		})
	}
}

// TestDoctorOfManyNodes: what is about all of them.
func TestDoctorOfManyNodes(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		nodes, quorum int
		finds         []string
	}{
		"one":   {1, 0, nil},
		"two":   {2, 0, []string{"hint, nodes: 2, quorum 2: up to 0 may fail, no more than with one node fewer"}},
		"four":  {4, 0, []string{"hint, nodes: 4, quorum 3: up to 1 may fail, no more than with one node fewer"}},
		"wide":  {5, 4, []string{"hint, nodes: 5, quorum 4: up to 1 may fail; the quorum is more than the majority, so that 2 may lose their data"}},
		"broad": {3, 3, []string{"hint, nodes: 3, quorum 3: up to 0 may fail; the quorum is more than the majority, so that 2 may lose their data"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lk := start(t, tt.nodes).open(&redlock.Options{Quorum: tt.quorum})
			findings, err := doctor(t, lk, 0)
			if err != nil {
				t.Error(err)
			}
			wantFindings(t, findings, "", tt.finds)
		})
	}
}

// TestDoctorWithoutAQuorum says what stands in the way, as an error too.
func TestDoctorWithoutAQuorum(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		spoil func(rs *redisServers, i int)
		check string
		is    []error
	}{
		"killed": {func(rs *redisServers, i int) { rs.Kill(i) }, "reachable", nil},
		"blank":  {func(rs *redisServers, i int) { rs.Inject(fault.Flush, i) }, "declared", []error{redlock.ErrQuarantined}},
		"replica": {func(rs *redisServers, i int) {
			rs.Inject(fault.Demote(fixture.Deaf(t)), i)
		}, "role", []error{redlock.ErrUnfit}},
		"login":   {func(rs *redisServers, i int) { rs.Text(i, "CONFIG", "SET", "requirepass", "pw") }, "login", []error{redlock.ErrUnfit, redlock.ErrNotPermitted}},
		"foreign": {func(rs *redisServers, i int) { rs.Text(i, "SET", "redlock:node", "x") }, "keys", []error{redlock.ErrForeignKey}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rs := startThree(t, redisserver.Options{}, redisserver.Options{})
			lk := openBlank(t, rs.URLs(), &redlock.Options{Cluster: doctorCluster, NodeTimeout: nodeTimeout})
			tt.spoil(rs, 1)
			tt.spoil(rs, 2)
			findings, err := doctor(t, lk, 2*strings.Count(tt.check, "reachable"))
			wantErrors(t, err, append(tt.is, redlock.ErrNoQuorum))
			if v := votes(t, err); len(v) != 3 || v[0].Outcome != backend.OutcomeGranted || v[1].Outcome == backend.OutcomeGranted {
				t.Errorf("got the votes %+v, want three, of which the first is granted and the second is not", v)
			}
			var got []string
			for _, f := range findings {
				got = append(got, fmt.Sprintf("%s %s", f.Severity, f.Check))
			}
			if want := []string{"failure " + tt.check, "failure " + tt.check, "failure votes"}; !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

// TestDoctorHearsItsContext, and the end of its Locker.
func TestDoctorHearsItsContext(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	lk := rs.open(nil)
	rs.Freeze(0)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := lk.Doctor(ctx)
	wantErrors(t, err, []error{context.DeadlineExceeded})
	rs.Thaw(0)
	closeLocker(t, lk)
	_, err = lk.Doctor(t.Context())
	wantErrors(t, err, []error{redlock.ErrClosed})
}
