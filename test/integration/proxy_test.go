package integration

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/replay"
)

var behindProxy = redlock.Options{BestEffort: true, TTL: longTTL, NodeTimeout: answerTime, ConnectWait: endless}

func TestExpiriesComeFromTheServersClock(t *testing.T) {
	t.Parallel()
	for name, rules := range map[string][]replay.Rule{
		"Envoy":                  {replay.Envoy},
		"a proxy with SUBSCRIBE": nil,
		"no TIME in scripts":     {replay.InScripts(`if c[1] == 'TIME' then return 'ERR This Redis command is not allowed from script' end`)},
	} {
		for _, skew := range []time.Duration{-longTTL / 2, longTTL / 2} {
			t.Run(fmt.Sprint(name, "/", skew), func(t *testing.T) {
				t.Parallel()
				rs, addr := service{rules: append([]replay.Rule{replay.OwnClock(skew)}, rules...)}.startServers(t)
				lk := open(t, []string{addr}, &behindProxy)
				for i := range 3 { // the first expiry comes from the hello, and the others from trailers
					held := mustAcquire(t, lk, fmt.Sprint(i), &redlock.AcquireOptions{NoRenew: true})
					stored := rs.ttl(0, held.Name())
					if told := time.Until(held.Deadline()); stored < told || stored > longTTL+longTTL/4 {
						t.Errorf("the holder is told %v, and the server has %v", told, stored)
					}
				}
			})
		}
	}
}

func TestPlainKeysNeedOneServerBehindAProxy(t *testing.T) {
	t.Parallel()
	o := behindProxy
	o.PlainKeys = true
	for _, name := range []string{"twemproxy", "Envoy"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantUnfit(t, openBlank(t, services[name+", sharded"].start(t), &o), "several servers")

			rs, addr := services[name].startServers(t)
			fixture.Must(t, rs.Do(0, "HSET", "of the application", "a", "b").Error())
			lk := open(t, []string{addr}, &o)
			mustAcquire(t, lk, "x", nil)
			if listed, err := lk.List(t.Context(), "*"); err != nil || len(listed) != 1 || rs.Text(0, "GET", "x") == "" {
				t.Errorf("listed %+v, %v; want the plain key x", listed, err)
			}
		})
	}
}

// Some of these hashes keep similar keys together, and a hash tag hides the rest of a key. crc32 is missing,
// because ketama sends all of its values to one server.
func TestPlainKeysAreRefusedHoweverTwemproxySpreadsThem(t *testing.T) {
	t.Parallel()
	o := behindProxy
	o.PlainKeys = true
	rs := start(t, 2)
	for hash := range strings.FieldsSeq("one_at_a_time md5 crc16 crc32a fnv1_64 fnv1a_64 fnv1_32 fnv1a_32 hsieh murmur jenkins") {
		for _, tag := range []string{"", "::"} {
			t.Run(hash+tag, func(t *testing.T) {
				addr := fixture.StartTwemproxy(t, map[string]string{"hash": hash, "hash_tag": tag}, rs.Servers[0].Addr(), rs.Servers[1].Addr())
				for _, i := range rs.All() {
					rs.Text(i, "FLUSHALL")
				}
				wantErrors(t, refusal(t, openBlank(t, []string{addr}, &o), "x"), []error{redlock.ErrUnfit})
			})
		}
	}
}

func TestAWrongLoginAtTwemproxyIsNoOutage(t *testing.T) {
	t.Parallel()
	_, addr := services["twemproxy, sharded"].startServers(t)
	for _, login := range []string{"", ":wrong@", "user:pw@"} {
		lk := openBlank(t, []string{"redis://" + login + addr}, &behindProxy)
		wantErrors(t, refusal(t, lk, "x"), []error{redlock.ErrNotPermitted})
	}
}

func TestDoctorBehindTwemproxy(t *testing.T) {
	t.Parallel()
	rs, addr := services["twemproxy"].startServers(t)
	lk := open(t, []string{addr}, &behindProxy)
	wantFinding(t, lk, "the proxy", func(f redlock.Finding) bool {
		return f.Check == "proxy" && strings.Contains(f.Text, "waiters poll") && strings.Contains(f.Text, "hides a restart")
	})
	rs.Text(0, "CONFIG", "SET", "maxmemory", "1")
	wantFinding(t, lk, "the full server", func(f redlock.Finding) bool { return f.Check == "writes" && strings.Contains(f.Text, "OOM") })
}

// The proxy keeps its connections, and answers with errors of its own. The new server lacks our scripts.
func TestLocksReturnWithTheServerBehindTwemproxy(t *testing.T) {
	t.Parallel()
	rs, addr := services["twemproxy"].startServers(t)
	o := behindProxy
	o.ConnectWait = time.Second
	running := open(t, []string{addr}, &o)
	warmUp(t, running)
	rs.Kill(0)
	lockers := []*redlock.Locker{running, openBlank(t, []string{addr}, &o)}
	for _, lk := range lockers {
		wantErrors(t, refusal(t, lk, "x"), []error{redlock.ErrNoQuorum}, redlock.ErrUnfit)
	}
	rs.Restart(0)
	for _, lk := range lockers {
		awaitRecovery(t, lk)
	}
}

func TestLocksNeedOnlyOneShardBehindTwemproxy(t *testing.T) {
	t.Parallel()
	rs, addr := service{twemproxy: 3}.startServers(t)
	warmUp(t, open(t, []string{addr}, &behindProxy))
	for _, i := range rs.All() {
		if used, _ := rs.Do(i, "EXISTS", counters).AsBool(); !used {
			rs.Freeze(i)
		}
	}
	wantWorks(t, []string{addr}, &behindProxy)
}

func TestTheCheckedModeReturnsWhenTheProxyIsGone(t *testing.T) {
	t.Parallel()
	var proxied atomic.Bool
	urls := service{rules: []replay.Rule{replay.While(proxied.Load, replay.Envoy)}}.start(t)
	closeLocker(t, open(t, urls, nil))
	proxied.Store(true)
	lk := openBlank(t, urls, &redlock.Options{})
	await.True(t, patience, "the proxy is refused", func() bool { return errors.Is(lk.Ping(t.Context()), redlock.ErrUnfit) })
	proxied.Store(false)
	awaitRecovery(t, lk)
}

// Only a holder's pings can notice this, because its next renewal is far away.
func TestAHolderBehindAProxyLeavesADemotedMaster(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"installed", "redis-6.2"} { // they word a script's errors differently
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			rs := start(t, 1)
			rs.Add(redisserver.Options{Program: sentinelProgram(t, program)})
			proxies := []string{fixture.StartTwemproxy(t, nil, rs.Servers[0].Addr()), fixture.StartTwemproxy(t, nil, rs.Servers[1].Addr())}
			var master atomic.Int32
			master.Store(1)
			lk := open(t, []string{balance(t, func() string { return proxies[master.Load()] })}, &behindProxy)
			mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: endless})
			await.True(t, patience, "the hello that records the long TTL has ended", func() bool { // it would notice too
				return rs.Text(1, "GET", "redlock:needs") != ""
			})
			master.Store(0)
			rs.Text(1, "REPLICAOF", "127.0.0.1", sentinelPort(rs.Servers[0]))
			rs.awaitLease("x", 0)
		})
	}
}
