package integration

import (
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
)

// onlyFirst is the URL that lists the first sentinel alone, as that of a load balancer would.
func (s *sentinelSetUp) onlyFirst() string {
	return "redis+sentinel://" + s.addr(0) + "/" + redisserver.MasterName
}

func TestSentinelsThatAreNotListed(t *testing.T) {
	t.Parallel()
	s := sentinelStart(t, redisserver.SentinelOptions{DownAfter: sentinelsStay})
	t.Run("AreFound", func(t *testing.T) {
		sentinelDoctorFinds(t, s.open(t, s.onlyFirst(), redlock.Options{}),
			redlock.Finding{Check: "sentinels", Severity: redlock.SeverityOK, Text: "a majority of the 3 sentinels"})
	})
	impatient := redlock.Options{ConnectWait: 2 * time.Second}
	t.Run("AreBehindAFirewall", func(t *testing.T) {
		s.open(t, s.URL(), redlock.Options{})
		firewalled := func(o redlock.Options) *sentinelClient {
			c := s.openBlank(t, s.onlyFirst(), o)
			c.net.cut(s.addr(0), s.Servers()[0].Addr())
			return c
		}
		warmUp(t, firewalled(redlock.Options{BestEffort: true}).Locker)
		c := firewalled(impatient)
		sentinelOutage(t, c, "only 1 of them; list all sentinels in the URL, at addresses that this client can reach")
		c.net.cut(s.addr(0), s.addr(1), s.Servers()[0].Addr())
		awaitRecovery(t, c.Locker)
	})
	t.Run("AreHiddenFromTheUser", func(t *testing.T) {
		login := "?sentinel_username=least&sentinel_password=" + sentinelSecret
		for _, sentinel := range s.Sentinels() {
			sentinelDo(t, sentinel, "ACL", "SETUSER", "least", "on", ">"+sentinelSecret, "+sentinel|get-master-addr-by-name", "+sentinel|master", "+sentinel|myid")
		}
		warmUp(t, s.open(t, s.URL()+login, impatient).Locker) // listing them all is one remedy
		c := s.openBlank(t, s.onlyFirst()+login, impatient)
		sentinelOutage(t, c, "+sentinel|sentinels")
		findings, _ := doctor(t, c.Locker, 1)
		runAdvised(t, findings[0].Text, "OK", s.Sentinels()...)
		awaitRecovery(t, c.Locker)
	})
	t.Run("Fail", func(t *testing.T) {
		o := *shortOptions()
		o.ConnectWait = 2 * time.Second
		c := s.open(t, s.onlyFirst(), o)
		fixture.Must(t, s.Sentinels()[1].Kill())
		held := mustAcquire(t, c.Locker, "x", nil)
		fixture.Must(t, s.Sentinels()[2].Kill())
		awaitEnd(t, held)
		cutOff := s.openBlank(t, s.onlyFirst(), o)
		sentinelOutage(t, cutOff, "no majority of the 3 sentinels")

		app := startApplication(t, "app", usualRule, s.Servers()...)
		findings, _ := doctor(t, cutOff.Locker, 1)
		if remedy := findings[0].Remedy; !strings.Contains(remedy, "the other sentinels") {
			t.Errorf("the remedy is %q, want one about the other sentinels", remedy)
		}
		runAdvised(t, findings[0].Text, "1", s.Sentinels()[0])
		sentinelOutage(t, c, "restart this client") // the sentinel may as well have lost its state
		awaitRecovery(t, s.openBlank(t, s.onlyFirst(), o).Locker)
		app.wantWorking(t)
	})
}

// After Redis's own FAILOVER command the sentinels go on naming the old master for a while.
func TestSentinelsThatNameAReplica(t *testing.T) {
	t.Parallel()
	s := sentinelStart(t, redisserver.SentinelOptions{DownAfter: sentinelsStay})
	s.open(t, s.URL(), redlock.Options{})
	sentinelDo(t, s.Servers()[0], "REPLICAOF", "127.0.0.1", sentinelPort(s.Servers()[1]))
	for _, bestEffort := range []bool{false, true} {
		sentinelOutage(t, s.openBlank(t, s.URL(), redlock.Options{BestEffort: bestEffort, ConnectWait: time.Second}), "is a replica")
	}
}
