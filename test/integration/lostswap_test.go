package integration

import (
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/replay"
)

// A hello that loses a swap reads the server again without its probes. These tests check that it keeps their results.

// isSwap recognises swap.lua, on a server that has not cached it.
func isSwap(command []string) bool {
	return command[0] == "EVAL" && strings.Contains(command[1], "HSET")
}

func TestAHandleOutlastsALostSwapOnAnOldMasterWithoutReplicas(t *testing.T) {
	testaid.Nightly(t, "a client stores the record of a clock only after a quick answer")
	t.Parallel()
	rs := start(t, 0)
	rs.Add(redisserver.Options{Program: otherServer(t, "redis-6.2")})
	const clockKey = "redlock:clock"
	var rivalRecord atomic.Pointer[string]
	rivalSwapsFirst := func(command []string, next replay.Handler) string {
		if isSwap(command) {
			if record := rivalRecord.Swap(nil); record != nil {
				next([]string{"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", clockKey, *record})
			}
		}
		return next(command)
	}
	urls := []string{replay.Start(t, rs.Servers[0].Addr(), rivalSwapsFirst)}
	o := &redlock.Options{TTL: longTTL, ConnectWait: time.Second}
	first := open(t, urls, o)
	handle, err := mustAcquire(t, first, "x", nil).Handle()
	fixture.Must(t, err)
	closeLocker(t, first) // this waits until it has stored its clock record

	rivalRecord.Store(new(rs.Text(0, "GETDEL", clockKey)))
	rs.Text(0, "SCRIPT", "FLUSH") // see isSwap
	rs.Text(0, "CONFIG", "SET", "min-replicas-to-write", "1")
	_, err = open(t, urls, o).Resume(t.Context(), handle, nil)
	wantErrors(t, err, []error{redlock.ErrNoQuorum})
	if rivalRecord.Load() != nil {
		t.Fatal("no swap was lost")
	}
	rs.Text(0, "CONFIG", "SET", "min-replicas-to-write", "0")
	_, err = open(t, urls, longLeases).Resume(t.Context(), handle, nil)
	fixture.Must(t, err)
}

func TestBestEffortRecognisesAReplicaAfterALostSwap(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	host, port, err := net.SplitHostPort(fixture.Listen(t).Addr().String()) // a silent master leaves the data alone
	fixture.Must(t, err)
	rs.Text(0, "REPLICAOF", host, port)
	var lost atomic.Bool
	rivalSwapsFirst := func(command []string, next replay.Handler) string {
		if isSwap(command) && !lost.Swap(true) { // as if the master had sent a rival's swap
			next([]string{"CONFIG", "SET", "replica-read-only", "no"})
			next(command)
			next([]string{"CONFIG", "SET", "replica-read-only", "yes"})
		}
		return next(command)
	}
	node, err := fixture.OpenNode(replay.Start(t, rs.Servers[0].Addr(), rivalSwapsFirst), nil)
	fixture.Must(t, err)
	defer node.Close()
	reply, err := node.Hello(t.Context(), protocol.Hello{
		Keys: protocol.Keyspace{Namespace: "redlock"}, Conf: protocol.Conf{MaxTTL: longTTL.Milliseconds()},
		BestEffort: true, Intent: protocol.IntentAnnounce,
	})
	if !lost.Load() || err != nil || reply.Role != "slave" {
		t.Errorf("swap lost: %v; got the role %q and the error %v, want a replica", lost.Load(), reply.Role, err)
	}
}
