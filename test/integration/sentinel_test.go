package integration

import (
	"bytes"
	"context"
	"fmt"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

func TestSentinelConformance(t *testing.T) {
	testaid.Long(t, "it repeats the conformance suite")
	t.Parallel()
	sentinelConforms(t, "")
}

func TestSentinelConformanceOnOtherVersions(t *testing.T) {
	testaid.Nightly(t, "it repeats the conformance suite")
	t.Parallel()
	for _, name := range sentinelPrograms[1:] {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sentinelConforms(t, sentinelProgram(t, name))
		})
	}
}

// sentinelConforms runs the suite as the released ACL user. The master was declared under its own address, as by
// an operator who moves on to the URL of the sentinels.
func sentinelConforms(t *testing.T, program string) {
	s := sentinelStart(t, redisserver.SentinelOptions{Program: program, DownAfter: sentinelsStay})
	rs := start(t, 0)
	rs.Servers = s.Servers()[:1]
	rs.Text(0, strings.Fields(releasedUser)...)
	url := strings.Replace(s.URL(), "://", "://redlock:PASSWORD@", 1)
	h := rs.harness(t)
	h.Open = func(t *testing.T) engine.Backend { return dial(t, []string{url}) }
	runConformance(t, h)
}

// The data servers and the sentinels have a password each. The sentinels have users, too.
func TestSentinelWithPasswords(t *testing.T) {
	t.Parallel()
	s := sentinelStart(t, redisserver.SentinelOptions{
		Password: "data-" + sentinelSecret, SentinelPassword: "own-" + sentinelSecret, DownAfter: sentinelsStay,
	})
	for _, sentinel := range s.Sentinels() {
		sentinelDo(t, sentinel, "ACL", "SETUSER", "least", "on", ">least-"+sentinelSecret, "+sentinel|get-master-addr-by-name", "+sentinel|master", "+sentinel|myid")
		sentinelDo(t, sentinel, "ACL", "SETUSER", "none", "on", ">none-"+sentinelSecret)
		sentinelDo(t, sentinel, "ACL", "SETUSER", "all", "on", ">all-"+sentinelSecret, "+@all")
	}
	for name, test := range map[string]func(*testing.T){
		"AUserOfTheSentinels": s.testUser,
		"AnotherDatabase":     s.testDatabase,
		"Refusals":            s.testRefusals,
		"APlainURL":           s.testPlainURL,
		"Doctor":              s.testDoctor,
		"NeverDurable":        s.testNeverDurable,
		"Close":               s.testClose,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// changed is the URL of the set-up with texts replaced: the old one, the new one, and so on.
func (s *sentinelSetUp) changed(pairs ...string) string {
	return strings.NewReplacer(pairs...).Replace(s.URL())
}

// as is the URL for a user of the sentinels.
func (s *sentinelSetUp) as(user string) string {
	return s.changed("own-", user+"-") + "&sentinel_username=" + user
}

func (s *sentinelSetUp) testUser(t *testing.T) {
	warmUp(t, s.open(t, s.as("least"), redlock.Options{}).Locker)
}

func (s *sentinelSetUp) testDatabase(t *testing.T) {
	for _, url := range []string{s.changed("/mymaster", "/mymaster/3"), s.URL()} {
		if sentinelHas(t, s.Servers()[0], "x") {
			t.Error("the lease is in database 0")
		}
		mustAcquire(t, s.open(t, url, redlock.Options{}).Locker, "x", nil)
	}
	if keyspace := sentinelDo(t, s.Servers()[0], "INFO", "keyspace"); !strings.Contains(fmt.Sprint(keyspace), "db3:") {
		t.Errorf("database 3 is empty: %s", keyspace)
	}
}

// wantRefusal fails unless a client gives up by itself, and says why in its error and its log.
func (s *sentinelSetUp) wantRefusal(t *testing.T, url string, reason backend.UnfitReason, says string) {
	t.Helper()
	c := s.openBlank(t, url, redlock.Options{ConnectWait: endless})
	err := refusal(t, c.Locker, "x")
	sentinelNoSecret(t, fmt.Sprint(err))
	if unfitFor(err) != reason || !strings.Contains(err.Error(), says) {
		t.Fatalf("got %v, want a node that is unfit for its %s: %s", err, reason, says)
	}
	logged(t, &c.lines, says)
}

// sentinelDoctorFinds fails unless Doctor has all these findings.
func sentinelDoctorFinds(t *testing.T, c *sentinelClient, wants ...redlock.Finding) {
	t.Helper()
	_, err := examine(t, c.Locker, func(findings []redlock.Finding) error {
		sentinelNoSecret(t, fmt.Sprint(findings))
		for _, want := range wants {
			if !slices.ContainsFunc(findings, func(f redlock.Finding) bool {
				return f.Check == want.Check && f.Severity == want.Severity &&
					strings.Contains(f.Text, want.Text) && strings.Contains(f.Remedy, want.Remedy)
			}) {
				return fmt.Errorf("doctor does not find %+v", want)
			}
		}
		return nil
	})
	sentinelNoSecret(t, fmt.Sprint(err))
}

func (s *sentinelSetUp) testRefusals(t *testing.T) {
	const password = "?sentinel_password=own-" + sentinelSecret
	others := "," + s.addr(1) + "," + s.addr(2)
	for name, tt := range map[string]struct {
		url          string
		reason       backend.UnfitReason
		says, remedy string
	}{
		"NoPassword":       {s.changed(password, ""), backend.UnfitPermission, "NOAUTH", "sentinel_password="},
		"WrongPassword":    {s.changed("own-", "data-"), backend.UnfitPermission, "WRONGPASS", "sentinel_password="},
		"NoRight":          {s.as("none"), backend.UnfitPermission, "NOPERM", "+sentinel|get-master-addr-by-name"},
		"MastersPassword":  {s.changed("data-", "own-"), backend.UnfitPermission, "WRONGPASS", "the master's own password"},
		"UnknownMaster":    {s.changed("mymaster", "other"), backend.UnfitMode, "knows no master of that name", "SENTINEL MASTERS"},
		"DataServer":       {s.changed(s.addr(0)+others, s.Servers()[0].Addr(), "own-", "data-"), backend.UnfitMode, "is not a sentinel", "list each sentinel once"},
		"OneSentinelTwice": {s.changed(others, ","+fixture.Proxy(t, s.addr(0)).Addr()), backend.UnfitMode, "listed twice", "list each sentinel once"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s.wantRefusal(t, tt.url, tt.reason, tt.says)
			check := map[backend.UnfitReason]string{backend.UnfitPermission: "login", backend.UnfitMode: "mode"}[tt.reason]
			sentinelDoctorFinds(t, s.openBlank(t, tt.url, redlock.Options{}),
				redlock.Finding{Check: check, Severity: redlock.SeverityFailure, Text: tt.says, Remedy: tt.remedy})
		})
	}
}

// pasted returns the URL that a client of a plain one is told to write.
func (s *sentinelSetUp) pasted(t *testing.T, plain string, o redlock.Options) string {
	t.Helper()
	const before = "server runs in sentinel mode, so write "
	_, err := openBlank(t, []string{plain}, &o).Acquire(t.Context(), "x", nil) // with a dialer there is no URL to paste
	wantWrongMode(t, err, before)
	sentinelNoSecret(t, err.Error())
	_, rest, _ := strings.Cut(err.Error(), before)
	url := strings.Fields(rest)[0]
	for i := range s.Sentinels() {
		if !strings.Contains(url, s.addr(i)) {
			t.Errorf("sentinel %d is not in %s", i+1, url)
		}
	}
	return url
}

func (s *sentinelSetUp) testPlainURL(t *testing.T) {
	for name, tt := range map[string]struct {
		user, password, db string
		bestEffort         bool
	}{
		"WithAPassword":  {password: "own-"},
		"WithAUser":      {user: "all", password: "all-"},
		"WithADatabase":  {password: "own-", db: "/2"},
		"WithBestEffort": {password: "own-", db: "/2", bestEffort: true},
	} {
		t.Run(name, func(t *testing.T) {
			o := redlock.Options{BestEffort: tt.bestEffort}
			url := s.pasted(t, "redis://"+tt.user+":"+tt.password+sentinelSecret+"@"+s.addr(1)+tt.db, o)
			if !strings.Contains(url, "/mymaster"+tt.db+"?") {
				t.Errorf("the master or the database is not in %s", url)
			}
			fill := strings.NewReplacer("=MASTER_PASSWORD", "=data-"+sentinelSecret, "=PASSWORD", "="+tt.password+sentinelSecret)
			warmUp(t, s.open(t, fill.Replace(url), o).Locker)
		})
	}
}

func (s *sentinelSetUp) testDoctor(t *testing.T) {
	master := s.Servers()[0].Addr()
	for name, tt := range map[string]struct {
		url      string
		severity redlock.Severity
		says     string
	}{
		"AllListed":    {s.URL(), redlock.SeverityOK, "all 3 name " + master},
		"OneLeftOut":   {s.changed(","+s.addr(2), ""), redlock.SeverityOK, "a majority of the 3 sentinels names " + master},
		"OneTwice":     {s.changed(s.addr(2), fixture.Proxy(t, s.addr(0)).Addr()), redlock.SeverityWarning, "listed twice"},
		"OneIsSilent":  {s.changed(s.addr(2), fixture.Deaf(t)), redlock.SeverityWarning, s.addr(0) + " names " + master},
		"LeastOfUsers": {s.as("least"), redlock.SeverityOK, "all 3 name " + master},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sentinelDoctorFinds(t, s.open(t, tt.url, redlock.Options{}),
				redlock.Finding{Check: "mode", Severity: redlock.SeverityOK, Text: "a master behind Sentinel, now at " + master},
				redlock.Finding{Check: "sentinels", Severity: tt.severity, Text: tt.says})
		})
	}
}

func (s *sentinelSetUp) testNeverDurable(t *testing.T) {
	c := s.open(t, s.URL(), redlock.Options{})
	_, err := initNodes(t, c.Locker, &redlock.InitOptions{Durable: true})
	if unfitFor(err) != backend.UnfitPersistence || !strings.Contains(err.Error(), "a replica may replace it") {
		t.Errorf("Init returned %v, want the mark refused because of the replicas", err)
	}
	warmUp(t, c.Locker)
}

// A goroutine inherits the labels of the one that starts it, which tells ours from those of other tests.
func (s *sentinelSetUp) testClose(t *testing.T) {
	const label = "of-a-client-that-is-closed"
	running := func() bool {
		var profile bytes.Buffer
		fixture.Must(t, pprof.Lookup("goroutine").WriteTo(&profile, 1))
		return strings.Contains(profile.String(), label)
	}
	url := s.changed(s.addr(2), fixture.Deaf(t)) // a login is under way
	var c *sentinelClient
	pprof.Do(t.Context(), pprof.Labels(label, ""), func(context.Context) {
		c = s.open(t, url, redlock.Options{})
		mustAcquire(t, c.Locker, "x", nil)
		enqueue(t, c.Locker, "x", redlock.AcquireOptions{})
	})
	if !running() {
		t.Fatal("no goroutine has the label")
	}
	closeLocker(t, c.Locker)
	if left := c.net.connected(); len(left) > 0 {
		t.Errorf("connections are left to %v", left)
	}
	await.True(t, patience, "no goroutine is left", func() bool { return !running() })
}
