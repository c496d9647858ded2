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
	"example.com/redlock/redisnode/internal/codec"
	"example.com/redlock/redisnode/internal/rediserr"
	"example.com/redlock/redisnode/internal/resp"
)

const (
	useBestEffort    = "use best effort (--best-effort, Options.BestEffort), where waiters poll, or a server that has this command"
	useAnotherServer = "use Redis 6.2 or later, or Valkey, with these commands enabled; docs/redis.md lists the servers and services that work"
)

// unsupportedError is the error about a server that lacks commands. cause is its own error.
func unsupportedError(commands string, cause error) *protocol.CallError {
	return unsupportedErrorWith(useAnotherServer, commands, cause)
}

func unsupportedErrorWith(remedy, commands string, cause error) *protocol.CallError {
	text := fmt.Sprintf("the server does not support %s (%s)", commands, withoutArguments(resp.Error(cause.Error())))
	return &protocol.CallError{Unsupported: true, Err: &remedyError{text: text, remedy: remedy, err: cause}}
}

// shardProbes is how many keys checkNotSharded writes. With two shards, one check in 65,536 misses them.
const shardProbes = 16

// checkNotSharded fails if a proxy spreads the keys over several servers, and sends each script to one
// of them, as Envoy can. Frames would then store leases that no script finds. The check has to write,
// so it is made only if the server does not know SUBSCRIBE, which is the sign of such a proxy.
func (n *Node) checkNotSharded(ctx context.Context, k protocol.Keyspace) error {
	if n.notSharded.Load() {
		return nil
	}
	// Without a channel, a server that knows the command objects to the arguments.
	if _, err := n.conn.Do(ctx, "SUBSCRIBE"); !rediserr.IsPermanent(err) {
		return err
	} else if rediserr.IsWrongArity(err.Error()) || rediserr.IsDenied(err.Error()) {
		return nil
	}
	var keys []string
	var writes [][]string
	for i := range shardProbes {
		keys = append(keys, k.Nothing()+":"+strconv.Itoa(i))
		writes = append(writes, []string{"SET", keys[i], "", "PX", "10000"})
	}
	_, writeErrs := n.doAll(ctx, writes...)
	inScript, scriptErr := n.runScript(ctx, codec.CountKeys(k, keys))
	plain, plainErr := n.conn.Do(ctx, append([]string{"EXISTS"}, keys...)...)
	switch err := cmp.Or(cmp.Or(writeErrs...), scriptErr, plainErr); {
	case err != nil:
		return err
	case inScript == int64(shardProbes):
		n.notSharded.Store(true)
		return nil
	case plain != int64(shardProbes):
		return errors.New("redisnode: the server has lost keys that were just stored")
	}
	return &protocol.CallError{Unsupported: true, Err: &remedyError{
		err:    errors.New("EVAL does not see the keys that SET has stored, so a proxy spreads them over several servers"),
		remedy: "connect to one of those servers, or make the proxy send all keys of the namespace to one",
	}}
}

func isHangUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}

// hangsUpOnTimeCommand reports whether the server answers PING, but closes the connection at TIME. That is
// how twemproxy refuses a command. It tries several times, because a failing network can do the same.
func (c *reconn) hangsUpOnTimeCommand(ctx context.Context) bool {
	const tries = 3
	taskCtx, end, err := c.track(ctx)
	if err != nil {
		return false
	}
	defer end()
	t := c.target
	t.bestEffort = true // the login sends PING, and no INFO
	t.withoutACL = true
	for range tries {
		conn, err := connect(taskCtx, t)
		if err != nil {
			return false
		}
		_, controlErr := conn.roundTrip(taskCtx, []string{"PING"})
		_, err = conn.roundTrip(taskCtx, []string{"TIME"})
		conn.Close()
		if controlErr != nil || !isHangUp(err) {
			return false
		}
	}
	return true
}
