package redisnode

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// nobody is a client that does not exist.
const nobody = ""

// lockProbes are the commands that locks need, with arguments that change nothing.
func lockProbes(k protocol.Keyspace) [][]string {
	key := k.Nothing()
	return [][]string{
		{"DEL", key},
		{"EXISTS", key},
		{"GET", key},
		{"GETRANGE", key, "0", "0"},
		{"HDEL", key, ""},
		{"HMGET", key, ""},
		{"PEXPIRE", key, "1", "GT"},
		{"PTTL", key},
		{"SET", key, "", "XX"},
		{"TIME"},
		{"ZADD", key, "XX", "0", ""},
		{"ZCARD", key},
		{"ZCOUNT", key, "0", "0"},
		{"ZRANGE", key, "0", "0"},
		{"ZRANGEBYSCORE", key, "0", "0"},
		{"ZRANK", key, ""},
		{"ZREM", key, ""},
		{"ZSCORE", key, ""},
		{"PUBLISH", k.Channel(nobody), ""},
	}
}

// hsetProbe fails, because HSET has no harmless form. The server looks at the rights first.
func hsetProbe(k protocol.Keyspace) []string {
	return []string{"HSET", k.Nothing(), "a field", "a value", "a field without"}
}

// tryListening subscribes for a moment. It is no probe, because a connection that has
// subscribed takes no other commands.
func (n *Node) tryListening(ctx context.Context, k protocol.Keyspace) error {
	ctx, heard := context.WithCancel(ctx)
	defer heard()
	return n.conn.Listen(ctx, k.Channel(nobody), heard, func(string) {})
}

// rightsCheck finds out whether the user has all rights that locks need. Half of them do harm: a
// release without PUBLISH wakes nobody. The zero value tries nothing.
type rightsCheck struct {
	node *Node
	// probes are run by state.lua.
	probes [][]string
	// listened delivers the outcome of SUBSCRIBE. It is nil if that is not tried.
	listened chan error
}

// subscribeTimeout is how long a hello waits for SUBSCRIBE after its other answers. Only a
// refusal costs the vote. A later one is noticed when a waiter subscribes.
const subscribeTimeout = 100 * time.Millisecond

// beginRightsCheck tries SUBSCRIBE and HSET only until a check has passed. The first costs a
// connection, and the second shows in the server's statistics of errors.
func (n *Node) beginRightsCheck(ctx context.Context, k protocol.Keyspace) rightsCheck {
	t := rightsCheck{node: n, probes: lockProbes(k)}
	if !n.permitted.Load() {
		t.probes = append(t.probes, hsetProbe(k))
		t.listened = make(chan error, 1)
		go func() { t.listened <- n.tryListening(ctx, k) }()
	}
	return t
}

// refusedInScript are the errors that a script gets for a denied channel in Redis 7.0, and for a renamed command.
var refusedInScript = []string{"can't publish", "command called from"}

var errOldOptions = errors.New("redisnode: the server does not know the options")

// roleOf recognises a replica by the error texts of the probes, which it refuses as writes.
func roleOf(failures []string) string {
	if strings.Contains(strings.Join(failures, " "), "READONLY ") {
		return "slave"
	}
	return "master"
}

// result takes the error text of each probe, and returns why the user cannot lock.
func (t rightsCheck) result(failures []string) error {
	var lacks []string
	for i, text := range failures {
		switch {
		case isDenied(text), containsAny(text, refusedInScript):
			lacks = append(lacks, t.probes[i][0])
		case strings.Contains(text, "Wrong number of args"):
			return fmt.Errorf("%w of %s", errOldOptions, t.probes[i][0])
		}
	}
	if t.listened != nil {
		if t.listeningRefused() {
			lacks = append(lacks, "SUBSCRIBE")
		}
		t.node.permitted.Store(len(lacks) == 0)
	}
	if len(lacks) > 0 {
		return fmt.Errorf("NOPERM user may not run %s on the keys and channels of the namespace", strings.Join(lacks, ", "))
	}
	return nil
}

// listeningRefused waits for the outcome of SUBSCRIBE. A server that has refused it before gets
// all the time of the hello, or a slow refusal would pass for a right that was given back.
func (t rightsCheck) listeningRefused() bool {
	var timeout <-chan time.Time
	if !t.node.subscribeWasRefused.Load() {
		timeout = time.After(subscribeTimeout)
	}
	select {
	case err := <-t.listened:
		refused := err != nil && isRefusal(err)
		if refused {
			t.node.subscribeWasRefused.Store(true)
		}
		return refused
	case <-timeout:
		return false
	}
}
