package redisnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"syscall"

	"example.com/redlock/internal/redis/protocol"
)

const useAnotherServer = "use Redis 6.2 or later, or Valkey, with these commands enabled; docs/redis.md lists the servers and services that work"

// unsupported is the error about a server that lacks commands. said is its own error.
func unsupported(commands string, said error) *protocol.CallError {
	remedy := useAnotherServer
	if commands == "SUBSCRIBE" {
		remedy = "use best effort (--best-effort, Options.BestEffort), where waiters poll, or a server that has this command"
	}
	text := fmt.Sprintf("the server does not support %s (%s)", commands, withoutArguments(serverError(said.Error())))
	return &protocol.CallError{Unsupported: true, Err: &advised{text: text, remedy: remedy, err: said}}
}

// shardProbes is how many keys checkNotSharded writes. With two shards, one check in 65,536 misses them.
const shardProbes = 16

// checkNotSharded fails if a proxy spreads the keys over several servers, and sends each script to one
// of them, as Envoy can. Frames would then store leases that no script finds.
func (n *Node) checkNotSharded(ctx context.Context, k protocol.Keyspace) error {
	count := []string{"EVAL", dragonflyFlags + "\nreturn redis.call('EXISTS', unpack(ARGV))", "1", k.Guard()}
	var writes [][]string
	for i := range shardProbes {
		key := k.Nothing() + ":" + strconv.Itoa(i)
		writes = append(writes, []string{"SET", key, "", "PX", "10000"})
		count = append(count, key)
	}
	if _, errs := n.doAll(ctx, writes...); cmp.Or(errs...) != nil {
		return cmp.Or(errs...)
	}
	found, err := n.conn.Do(ctx, count...)
	if err != nil || found == int64(shardProbes) {
		return err
	}
	return &protocol.CallError{Unsupported: true, Err: &advised{
		err:    errors.New("EVAL does not see the keys that SET has stored, so a proxy spreads them over several servers"),
		remedy: "connect to one of those servers, or make the proxy send all keys of the namespace to one",
	}}
}

func isHangUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}

// hangsUpOnTime reports whether the server answers PING, but closes the connection at TIME. That is
// how twemproxy refuses a command. It tries several times, because a failing network can do the same.
func (c *reconn) hangsUpOnTime(ctx context.Context) bool {
	const tries = 3
	life, end, err := c.track(ctx)
	if err != nil {
		return false
	}
	defer end()
	t := c.target
	t.bestEffort = true // the login sends PING, and no INFO
	for range tries {
		conn, err := connect(life, t)
		if err != nil {
			return false
		}
		_, controlErr := conn.roundTrip(life, []string{"PING"})
		_, err = conn.roundTrip(life, []string{"TIME"})
		conn.Close()
		if controlErr != nil || !isHangUp(err) {
			return false
		}
	}
	return true
}
