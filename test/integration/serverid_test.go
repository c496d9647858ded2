package integration

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"

	"example.com/redlock"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/replay"
)

// The tests in this file are about the id by which best effort recognises a server after a reconnect.

func serverIDOf(t *testing.T, url string) string {
	node, err := fixture.OpenNode(url, &redisnode.Options{BestEffort: true})
	fixture.Must(t, err)
	defer node.Close()
	reply, err := node.Hello(t.Context(), protocol.Hello{Keys: protocol.Keyspace{Namespace: "redlock"}, BestEffort: true})
	fixture.Must(t, err)
	return reply.ServerID
}

func TestTheServerIDIsTheRunIDEvenBehindAProxy(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]service{
		"plain": {}, "Redis 5": services["Redis 5"], "Envoy": services["Envoy"], "twemproxy": services["twemproxy"],
		"a proxy with a constant id": {rules: []replay.Rule{replay.Info(`^run_id:\w+`, "run_id:"+strings.Repeat("12", 20))}},
	} {
		rs, addr := s.startServers(t)
		if id := serverIDOf(t, addr); id == "" || !strings.Contains(rs.Text(0, "INFO", "server"), "run_id:"+id+"\r\n") {
			t.Errorf("%s: the id %q is not the server's run_id", name, id)
		}
	}
}

var noInfoInScripts = service{rules: []replay.Rule{replay.InScripts(`if c[1] == 'INFO' then return 'ERR not allowed from script' end`)}}

func TestAServerNeedNotHaveAnID(t *testing.T) {
	t.Parallel()
	for name, url := range map[string]func(*testing.T) string{
		"miniredis":      func(t *testing.T) string { return miniredis.RunT(t).Addr() },
		"no permission":  userURL("-info"),
		"renamed":        serverURL("--rename-command", "INFO", ""),
		"not in scripts": func(t *testing.T) string { return noInfoInScripts.start(t)[0] },
	} {
		if id := serverIDOf(t, url(t)); id != "" {
			t.Errorf("%s: got the id %q, want none", name, id)
		}
	}
}

func TestBestEffortWithoutINFOSparesTheACLLog(t *testing.T) {
	t.Parallel()
	// Before Redis 7 a client can only try, and does that once.
	for program, most := range map[string]int{"": 0, "redis-6.2": 1} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			rs, options := start(t, 0), redisserver.Options{}
			if program != "" {
				options.Program = otherServer(t, program)
			}
			rs.Add(options)
			rs.Text(0, "ACL", "SETUSER", "u", "on", ">pw", "~*", "&*", "+@all", "-info")
			lk := openBlank(t, []string{"redis://u:pw@" + rs.Servers[0].Addr()}, bestEffort)
			l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: time.Hour, MinHold: time.Minute})
			for range 3 {
				rs.Do(0, "CLIENT", "KILL", "USER", "u")
				_, waited := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: answerTime})
				wantErrors(t, waited, []error{redlock.ErrHeld})
			}
			_, listed := lk.List(t.Context(), "")
			_, examined := lk.Doctor(t.Context())
			fixture.Must(t, errors.Join(l.Extend(t.Context()), listed, examined, lk.Break(t.Context(), "x", nil)))
			entries, err := rs.Do(0, "ACL", "LOG").ToArray()
			fixture.Must(t, err)
			denials := 0
			for _, entry := range entries {
				fields, _ := entry.AsMap()
				count := fields["count"]
				n, err := count.AsInt64()
				fixture.Must(t, err)
				denials += int(n)
			}
			if denials > most {
				t.Errorf("the ACL log has %d denials, want at most %d: %v", denials, most, entries)
			}
		})
	}
}

func TestDoctorAdvisesINFOOnlyWhereItHelps(t *testing.T) {
	t.Parallel()
	other := func(program string, rights ...string) func(*testing.T) string {
		return func(t *testing.T) string {
			rs := start(t, 0)
			rs.Add(redisserver.Options{Program: otherServer(t, program)})
			if len(rights) > 0 {
				rs.Text(0, append([]string{"ACL", "SETUSER", "default"}, rights...)...)
			}
			return rs.URLs()[0]
		}
	}
	withoutINFO := func(s service) func(*testing.T) string {
		return func(t *testing.T) string {
			rs, addr := s.startServers(t)
			rs.Text(0, "ACL", "SETUSER", "default", "-info")
			return s.urlOf(addr)
		}
	}
	for name, c := range map[string]struct {
		url     func(*testing.T) string
		advised bool
	}{
		"a hosted role":             {userURL("-@dangerous"), true},
		"a hosted role with +info":  {userURL("-@dangerous", "+info"), false},
		"Redis 6":                   {other("redis-6.2", "-@dangerous"), true},
		"Redis 6 with +info":        {other("redis-6.2", "-@dangerous", "+info"), false},
		"a sharded hosted database": {withoutINFO(services["Redis Cloud, sharded"]), true},
		"Kvrocks":                   {other("kvrocks"), false},
		"twemproxy":                 {withoutINFO(services["twemproxy"]), false},
		"no EVAL":                   {userURL("-eval"), false},
		"INFO renamed":              {serverURL("--rename-command", "INFO", ""), false},
		"INFO not in scripts":       {func(t *testing.T) string { return noInfoInScripts.start(t)[0] }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			findings, err := doctor(t, openBlank(t, []string{c.url(t)}, bestEffort), 0)
			fixture.Must(t, err)
			i := slices.IndexFunc(findings, func(f redlock.Finding) bool { return strings.Contains(f.Remedy, "+info") })
			if (i >= 0) != c.advised {
				t.Fatalf("+info is advised: %v, want %v; findings: %+v", i >= 0, c.advised, findings)
			}
			if !c.advised {
				return
			}
			if f := findings[i]; f.Severity != redlock.SeverityHint || f.Err != nil || !strings.Contains(f.Text, "0.9 s") || !strings.Contains(f.Text, "failover") {
				t.Errorf("got %+v, want a hint that names the pause and the failover", f)
			}
		})
	}
}

// The new server has higher counters than the client has seen, so only its id or the end of the connection can
// make the client wait for holders.
func TestBestEffortPausesWhenItsAddressMoves(t *testing.T) {
	t.Parallel()
	reset := func(p *faultproxy.Proxy) { p.Abandon(true) }
	drop := func(p *faultproxy.Proxy) { p.Abandon(false) }
	for name, c := range map[string]struct {
		end      func(*faultproxy.Proxy)
		identity bool
		least    time.Duration
	}{
		"close":            {(*faultproxy.Proxy).Cut, true, time.Second},
		"reset":            {reset, true, time.Second},
		"drop":             {drop, true, time.Second},
		"reset without id": {reset, false, 900 * time.Millisecond},
		"drop without id":  {drop, false, 900 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var args []string
			if !c.identity {
				args = []string{"--rename-command", "INFO", "OTHER"}
			}
			rs := start(t, 2, args...)
			address := fixture.Proxy(t, rs.Servers[0].Addr())
			lk := openBlank(t, []string{address.URL()}, bestEffort)
			warmUp(t, lk)
			warmUp(t, openBlank(t, rs.URLs()[1:], bestEffort))
			began := time.Now()
			address.Retarget(rs.Servers[1].Addr())
			c.end(address)
			mustAcquire(t, lk, "x", nil)
			if took := time.Since(began); took < c.least {
				t.Errorf("the lock was granted after %v, want at least %v", took, c.least)
			}
		})
	}
}
