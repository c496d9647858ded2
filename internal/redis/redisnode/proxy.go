package redisnode

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"syscall"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// proxyKind says whether a connection leads to a proxy that interprets commands. Such a proxy may answer TIME
// from its own clock, and spread keys over several servers. Everything therefore travels in scripts whose first
// key is the guard. The login finds out, so that no request is sent in the wrong form.
type proxyKind int

const (
	noProxy    proxyKind = iota // or one that only forwards bytes, such as HAProxy
	twemproxy                   // closes the connection at a command that it does not support
	otherProxy                  // answers such a command with an error, as Envoy does
)

// proxyProbe is a command that proxies lack. It has no channel, so a server objects to its arguments.
var proxyProbe = []string{"SUBSCRIBE"}

const errNoSubscribe = resp.Error("the address leads to a proxy, or the command is disabled")

// showsProxy reads the error of proxyProbe.
func showsProxy(refusal resp.Error) bool {
	return rediserr.IsPermanent(refusal) && !rediserr.IsWrongArity(string(refusal)) && !rediserr.IsDenied(string(refusal))
}

// proxy returns what commands were last sent to.
func (n *Node) proxy() proxyKind { return n.conn.proxy() }

func (c *reconn) proxy() proxyKind {
	if p := c.lastPipe(); p != nil {
		return p.conn.proxy
	}
	return noProxy
}

// Windows never returns syscall.ECONNRESET. It reports a reset with one of these codes, and uses the second if we have
// written to a connection that the other end had already closed.
const (
	wsaConnReset   syscall.Errno = 10054
	wsaConnAborted syscall.Errno = 10053
)

func isHangUp(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	return errors.Is(err, io.EOF) || errno == syscall.ECONNRESET || errno == wsaConnReset || errno == wsaConnAborted
}

// isTwemproxy reports whether t answers PING, but closes the connection at proxyProbe. It tries twice, because a
// failing network can do the same. It sends two pings, because a full server answers one before it hangs up.
func isTwemproxy(ctx context.Context, t target) bool {
	for range 2 {
		made := t.dialer.dial(ctx, t)
		if made.err != nil {
			return false
		}
		conn := &connection{Conn: made.conn, r: bufio.NewReader(made.conn)}
		_, pingErr := conn.roundTrip(ctx, []string{"PING"}, []string{"PING"})
		_, probeErr := conn.roundTrip(ctx, proxyProbe)
		conn.Close()
		if pingErr != nil || !isHangUp(probeErr) {
			return false
		}
	}
	return true
}

// shardProbes is how many keys checkNotSharded writes. With two shards, one check in 65,536 misses them.
const shardProbes = 16

// checkNotSharded fails if a proxy spreads plain keys over several servers, because scripts would then store
// leases where other libraries do not look for them. The check has to write. Its keys differ in the middle and add
// no colon, because twemproxy's default hash nearly ignores the end of a key, and two colons can be its hash tag.
// The check misses a proxy that routes by the namespace, such as Envoy with prefix_routes.
func (n *Node) checkNotSharded(ctx context.Context, k protocol.Keyspace) error {
	if !k.Plain || n.proxy() == noProxy || n.notSharded.Load() {
		return nil
	}
	exists := []string{"EXISTS"}
	var writes, reads [][]string
	for i := range shardProbes {
		key := k.Nothing() + "-" + strconv.Itoa(i) + "-shard-probe"
		exists = append(exists, key)
		writes = append(writes, []string{"SET", key, "", "PX", "10000"})
		reads = append(reads, []string{"EXISTS", key}) // twemproxy would ask only one server about several keys
	}
	_, writeErrs := n.conn.doAll(ctx, "", writes...)
	inScript, scriptErr := n.conn.doAt(ctx, k.Guard(), exists...)
	plain, readErrs := n.conn.doAll(ctx, "", reads...)
	switch err := cmp.Or(cmp.Or(writeErrs...), scriptErr, cmp.Or(readErrs...)); {
	case err != nil:
		return err
	case inScript == int64(shardProbes):
		n.notSharded.Store(true)
		return nil
	case slices.Contains(plain, any(int64(0))):
		return errors.New("the server has lost keys that were just stored")
	}
	return &protocol.CallError{Unsupported: true, Err: &remedyError{
		err: errors.New("a proxy spreads the keys over several servers, so plain keys would not exclude other libraries"),
		remedy: "while no lock is held, connect the clients of all libraries to one server; only if no other library takes these locks, " +
			"you can turn plain keys off instead",
	}}
}
