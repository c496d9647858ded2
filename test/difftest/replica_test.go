package difftest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/fixture"
)

// replicated is a node that forgets within seconds that it ever had to do with replicas.
type replicated struct {
	*realNode
	other *redisserver.Server
	conns map[*redisserver.Server]rueidis.Client
}

func setUpReplicated(t *testing.T) replicated {
	t.Parallel()
	servers := fixture.StartRedis(t, 2, "--repl-backlog-ttl", "1", "--repl-diskless-sync-delay", "0").Servers
	f := setUpOn(t, servers[0])
	return replicated{f, servers[1], map[*redisserver.Server]rueidis.Client{}}
}

// follow makes one server a replica of the other, until it has what is written there now.
func (r replicated) follow(server, master *redisserver.Server) {
	r.t.Helper()
	fixture.Must(r.t, fault.Demote(master.Addr())(r.t.Context(), server))
	text := fmt.Sprint(time.Now().UnixNano())
	r.on(master, "SET", "written", text)
	await.True(r.t, patience, "the replica has the data of its master", func() bool {
		return r.on(server, "GET", "written") == text
	})
}

func (r replicated) promote(server *redisserver.Server) {
	fixture.Must(r.t, fault.Promote(r.t.Context(), server))
}

// on sends a command to either server, and returns the reply if it is a string.
func (r replicated) on(server *redisserver.Server, args ...string) string {
	r.t.Helper()
	if r.conns[server] == nil {
		r.conns[server], _ = connect(r.t, server.URL(), server.Addr())
	}
	c := r.conns[server]
	text, err := c.Do(r.t.Context(), c.B().Arbitrary(args...).Build()).ToString()
	if err != nil && !rueidis.IsRedisNil(err) {
		r.t.Fatalf("%q returned %v, want no error", args, err)
	}
	return text
}

// forget waits until the server shows no trace of replication any more.
func (r replicated) forget() {
	r.t.Helper()
	await.True(r.t, patience, "the server has freed its replication backlog", func() bool {
		return strings.Contains(r.do("INFO", "replication"), "repl_backlog_active:0")
	})
}

func (r replicated) sendHello() protocol.HelloReply {
	r.t.Helper()
	h, err := r.node.Hello(r.t.Context(), protocol.Hello{Keys: r.keys, Conf: usualConf, Nonce: fmt.Sprintf("%x", time.Now().UnixNano())})
	if err != nil {
		r.t.Fatal(err)
	}
	r.guard = h.Guard
	return h
}

// votes reports whether the trailer would make a vote of a grant.
func (r replicated) votes() bool {
	r.t.Helper()
	reply, err := r.node.Call(r.t.Context(), r.call(protocol.Op{Kind: protocol.Inspect, Name: "x"}))
	if err != nil {
		r.t.Fatal(err)
	}
	g, _ := protocol.ParseGuard(reply.Guard)
	return reply.Guard == r.guard && g.Incarnation == reply.Incarnation && g.Nonce == ""
}

// passQuarantine ends the quarantine that the node has to be in.
func (r replicated) passQuarantine(why string) {
	r.t.Helper()
	if r.votes() {
		r.t.Fatalf("%s: it votes before anybody has looked", why)
	}
	h := r.sendHello()
	if h.Standing != protocol.StandingQuarantined {
		r.t.Fatalf("%s: Hello returned %+v, want StandingQuarantined", why, h)
	}
	if w, err := r.node.Watch(r.t.Context(), protocol.Watch{Keys: r.keys, Guard: h.Guard, Lift: true}); err != nil || !w.Lifted {
		r.t.Fatalf("%s: Watch returned %+v, %v; want the quarantine lifted", why, w, err)
	}
}

// wantVote checks that the node votes, if need be after a hello.
func (r replicated) wantVote(why string) {
	r.t.Helper()
	if h := r.sendHello(); h.Standing != protocol.StandingOK || !r.votes() {
		r.t.Fatalf("%s: Hello returned %+v, want StandingOK and then a vote", why, h)
	}
}

// A server that starts from a snapshot of a master with a replica looks like one that was
// promoted, until it frees its replication backlog. That costs one quarantine, not two.
func TestSnapshotOfAMasterWithAReplica(t *testing.T) {
	testaid.Nightly(t, "the server frees its backlog a second after the restart, and the test must look before")
	r := setUpReplicated(t)
	r.follow(r.other, r.server)
	await.True(t, patience, "the server saves a snapshot", func() bool {
		return r.raw.Do(t.Context(), r.raw.B().Arbitrary("SAVE").Build()).Error() == nil // not while it saves one for the replica
	})
	if err := r.other.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := r.server.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := r.server.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.raw, r.node = connect(t, r.server.URL(), r.server.Addr())
	r.passQuarantine("restarted")
	if info := r.do("INFO", "replication"); strings.Contains(info, "master_replid2:0000000000") {
		t.Fatalf("it was to look promoted: %s", info)
	}
	r.wantVote("the quarantine is over")
	r.forget()
	r.wantVote("freed its replication backlog")
}

// The same master takes the node's place twice, and each time the node comes back with the
// data of that master. Nobody looks before the server has forgotten it.
func TestPromotionThatNobodySaw(t *testing.T) {
	testaid.Long(t, "Redis takes seconds to free its replication backlog")
	r := setUpReplicated(t)
	r.follow(r.other, r.server)
	r.wantVote("a replica has attached")
	r.promote(r.other)
	for range 2 {
		r.follow(r.server, r.other)
		r.promote(r.server)
		r.forget()
		r.passQuarantine("promoted")
		r.wantVote("the quarantine is over")
	}
}
