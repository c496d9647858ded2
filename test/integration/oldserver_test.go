package integration

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/replay"
)

// The way back matters too, because a failover during an upgrade can promote an old replica.
func TestClientsFollowAnUpgradeOfTheServerAndBack(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of two seconds")
	t.Parallel()
	inBothModes(t, "one server", func(t *testing.T, bestEffort bool) {
		var old atomic.Bool
		var frames atomic.Int32
		countFrames := func(command []string, next replay.Handler) string {
			if command[0] == "SET" && command[3] == "NX" {
				frames.Add(1)
			}
			return next(command)
		}
		rs, addr := service{rules: []replay.Rule{countFrames, replay.While(old.Load, replay.Redis5()...)}}.startServers(t)
		proxy := fixture.Proxy(t, addr)
		o := shortOptions()
		o.BestEffort, o.ConnectWait = bestEffort, patience
		old.Store(true)
		lk := open(t, []string{proxy.URL()}, o)
		warmUp(t, lk)
		for _, isOld := range []bool{false, true} {
			rs.Text(0, "SAVE")
			rs.Kill(0)
			old.Store(isOld)
			proxy.Cut()
			rs.Restart(0)
			warmUp(t, lk)
			frames.Store(0)
			warmUp(t, lk)
			if usesFrames := frames.Load() > 0; usesFrames == isOld {
				t.Errorf("old server: %v, plain commands acquire: %v", isOld, usesFrames)
			}
		}
	})
}

// Before Redis 7 scripts ignore min-replicas-to-write, on which the safety of a failover address rests.
func TestAnOldMasterWithoutReplicasGrantsAndRenewsNothing(t *testing.T) {
	t.Parallel()
	for name, rules := range map[string][]replay.Rule{"6.2": nil, "5": replay.Redis5()} {
		for way, construct := range otherConstructors {
			t.Run(name+"/"+way, func(t *testing.T) {
				t.Parallel()
				rs := start(t, 0)
				rs.Add(redisserver.Options{Program: otherServer(t, "redis-6.2")})
				o := &redlock.Options{TTL: longTTL, ConnectWait: time.Second, NodeTimeout: answerTime, Logger: quiet}
				lk, err := construct(t, service{}, replay.Start(t, rs.Servers[0].Addr(), rules...), o)
				fixture.Must(t, err)
				defer closeLocker(t, lk)
				declare(t, lk)
				held := mustAcquire(t, lk, "held", nil)

				rs.Text(0, "CONFIG", "SET", "min-replicas-to-write", "1")
				wantErrors(t, held.Extend(t.Context()), []error{redlock.ErrNoQuorum})
				for _, mode := range []redlock.Mode{redlock.Exclusive, redlock.Shared} {
					_, err := lk.TryAcquire(t.Context(), fmt.Sprint(mode), &redlock.AcquireOptions{Mode: mode})
					wantErrors(t, err, []error{redlock.ErrNoQuorum})
				}
				wantErrors(t, lk.Ping(t.Context()), []error{redlock.ErrNoQuorum})

				rs.Text(0, "CONFIG", "SET", "min-replicas-to-write", "0")
				awaitRecovery(t, lk)
				await.Success(t, patience, redlock.ErrNoQuorum, func() error { return held.Extend(t.Context()) })
			})
		}
	}
}

// The script would replace the lease before the plain write fails.
func TestAHandleOutlastsAnOldMasterWithoutReplicas(t *testing.T) {
	t.Parallel()
	rs := start(t, 0)
	rs.Add(redisserver.Options{Program: otherServer(t, "redis-6.2")})
	o := &redlock.Options{TTL: longTTL, ConnectWait: time.Second}
	handle, err := mustAcquire(t, rs.open(o), "x", nil).Handle()
	fixture.Must(t, err)
	rs.Text(0, "CONFIG", "SET", "min-replicas-to-write", "1")
	_, err = rs.open(o).Resume(t.Context(), handle, nil)
	wantErrors(t, err, []error{redlock.ErrNoQuorum})
	if status, err := rs.open(o).Inspect(t.Context(), "x"); err != nil || !status.Held {
		t.Errorf("got %+v, %v; want a held lock", status, err)
	}
	rs.Text(0, "CONFIG", "SET", "min-replicas-to-write", "0")
	_, err = rs.open(longLeases).Resume(t.Context(), handle, nil)
	fixture.Must(t, err)
}

func TestListWithPlainKeysSkipsOtherTypes(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]service{
		"SCAN lacks TYPE": services["Redis 5"],
		"they are denied": {args: []string{"--user", "default", "on", "nopass", "~redlock:*", "~x", "%W~hash", "&*", "+@all"}},
	} {
		rs, addr := s.startServers(t)
		fixture.Must(t, rs.Do(0, "HSET", "hash", "a", "b").Error())
		lk := open(t, []string{addr}, &redlock.Options{BestEffort: true, PlainKeys: true, NodeTimeout: answerTime})
		mustAcquire(t, lk, "x", nil)
		if listed, err := lk.List(t.Context(), "*"); err != nil || len(listed) != 1 {
			t.Errorf("%s: listed %+v, %v; want x", name, listed, err)
		}
	}
}

func TestOldSentinels(t *testing.T) {
	t.Parallel()
	s := sentinelStart(t, redisserver.SentinelOptions{DownAfter: sentinelsStay})
	urlOf := func(hosts ...string) string {
		return "redis+sentinel://" + strings.Join(hosts, ",") + "/" + redisserver.MasterName
	}
	var old []string
	for i := range s.Sentinels() {
		old = append(old, replay.Start(t, s.addr(i), replay.Redis5()...))
	}
	t.Run("AreFound", func(t *testing.T) {
		c := s.openBlank(t, s.onlyFirst(), redlock.Options{})
		for i := range old {
			c.net.reassign(s.addr(i), old[i])
		}
		declare(t, c.Locker)
		warmUp(t, c.Locker)
		sentinelDoctorFinds(t, c, redlock.Finding{Check: "sentinels", Severity: redlock.SeverityOK, Text: "a majority of the 3 sentinels"})
	})
	t.Run("VoteOnce", func(t *testing.T) {
		c := s.openBlank(t, urlOf(old[0], fixture.Proxy(t, old[0]).Addr()), redlock.Options{ConnectWait: endless})
		wantUnfit(t, c.Locker, "listed twice")
	})
	t.Run("RefuseAPassword", func(t *testing.T) {
		url := urlOf(replay.Start(t, old[0], replay.Refuse(`^AUTH \S+$`, "ERR invalid password"))) + "?sentinel_password=wrong"
		wantErrors(t, refusal(t, s.openBlank(t, url, redlock.Options{ConnectWait: endless}).Locker, "x"), []error{redlock.ErrNotPermitted})
	})
	t.Run("NeedNoPassword", func(t *testing.T) { // the sentinel words its refusal like Redis 6.0
		warmUp(t, s.open(t, urlOf(old...)+"?sentinel_password=needless", redlock.Options{}).Locker)
	})
	t.Run("NeedARunID", func(t *testing.T) {
		url := urlOf(replay.Start(t, old[0], replay.InfoWithout("run_id")))
		wantUnfit(t, s.openBlank(t, url, redlock.Options{ConnectWait: endless}).Locker, "--best-effort")
		warmUp(t, s.open(t, url, redlock.Options{BestEffort: true}).Locker)
	})
}
