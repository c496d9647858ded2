package integration

import (
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/testkit/redisserver"
)

// onlyFirst is the URL that lists the first sentinel alone, as that of a load balancer would.
func (s *sentinelSetUp) onlyFirst() string {
	return "redis+sentinel://" + s.addr(0) + "/" + redisserver.MasterName
}

const tooFewSentinels = "this client reaches only"

func TestSentinelsThatAreNotListed(t *testing.T) {
	t.Parallel()
	s := sentinelStart(t, redisserver.SentinelOptions{DownAfter: sentinelsStay})
	t.Run("AreFound", func(t *testing.T) {
		sentinelDoctorFinds(t, s.open(t, s.onlyFirst(), redlock.Options{}),
			redlock.Finding{Check: "sentinels", Severity: redlock.SeverityOK, Text: "a majority of the 3 sentinels"})
	})
	t.Run("AreBehindAFirewall", func(t *testing.T) {
		c := s.openBlank(t, s.onlyFirst(), redlock.Options{})
		c.net.cut(s.addr(0), s.Servers()[0].Addr())
		declare(t, c.Locker)
		warmUp(t, c.Locker)
		logged(t, &c.lines, tooFewSentinels+" 1 of the 3")
		sentinelDoctorFinds(t, c, redlock.Finding{Check: "sentinels", Severity: redlock.SeverityWarning, Text: tooFewSentinels})
	})
	t.Run("AreHiddenFromTheUser", func(t *testing.T) {
		sentinelDo(t, s.Sentinels()[0], "ACL", "SETUSER", "least", "on", ">"+sentinelSecret, "+sentinel|get-master-addr-by-name", "+sentinel|master", "+sentinel|myid")
		c := s.open(t, s.onlyFirst()+"?sentinel_username=least&sentinel_password="+sentinelSecret, redlock.Options{})
		warmUp(t, c.Locker)
		logged(t, &c.lines, tooFewSentinels, "+sentinel|sentinels")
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
