package codec

import (
	"fmt"
	"slices"
	"strconv"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// Query is one run of a script, with the function that decodes its reply.
type Query[T any] struct {
	Eval
	Decode func(reply any) (T, error)
}

// AtKey wraps a command in a script, so that a proxy sends it to the server that has key. Of its errors, only
// READONLY keeps its code in front, because at OOM twemproxy drops a connection that all of its clients share.
func AtKey(key string, command []string) []string {
	const script = dragonflyFlags + `
local reply = redis.pcall(unpack(ARGV))
return type(reply) == 'table' and reply.err and {err = string.match(reply.err, 'READONLY .*') or 'ERR ' .. reply.err} or reply`
	return append([]string{"EVAL", script, "1", key}, command...)
}

// RunIDDenied is the reply to ReadRunID if the user may not run INFO. Before Redis 7 that reply is an error.
const RunIDDenied = "denied"

// ReadRunID returns a command whose reply is the run_id of the server that has key, or RunIDDenied, nil or an error. It
// is a script because twemproxy closes the connection at INFO, other proxies answer INFO themselves, and from Redis 7 on
// a script can ask for a permission without an entry in the ACL log. There is no fallback for a service that forbids
// INFO in scripts, because its plain INFO may describe a proxy.
func ReadRunID(key string) []string {
	const script = `if redis.acl_check_cmd and not redis.acl_check_cmd('INFO', 'server') then return '` + RunIDDenied + `' end
local info = redis.pcall('INFO', 'server')
if type(info) == 'string' then return string.match(info, '\nrun_id:(%w+)') or false end
return {err = 'ERR ' .. tostring(info.err)}`
	return []string{"EVAL", script, "1", key}
}

// ReadQueue returns a query for the queue of a lock.
func ReadQueue(q protocol.Queue) Query[protocol.QueueReply] {
	keys := []string{q.Keys.Guard(), q.Keys.Queue(q.Name), q.Keys.Clients()}
	eval := waitersScript().eval(keys, strconv.Itoa(q.Most), strconv.Itoa(protocol.QueueTTL+protocol.ClockSlack))
	return Query[protocol.QueueReply]{eval, decodeQueue}
}

// decodeQueue reads the reply of waiters.lua. It skips members that are not valid queue entries.
func decodeQueue(reply any) (protocol.QueueReply, error) {
	texts, err := resp.Strings(reply)
	if err != nil || len(texts)%2 != 1 {
		return protocol.QueueReply{}, resp.Malformed(fmt.Sprintf("%d entries for a queue", len(texts)))
	}
	var r protocol.QueueReply
	r.Waiting, err = parseCount(texts[0])
	if err != nil {
		return protocol.QueueReply{}, err
	}
	for pair := range slices.Chunk(texts[1:], 2) {
		place, placed := protocol.ParsePlace(pair[0])
		if ticket, numbered := protocol.ParseNumber(pair[1]); placed && numbered {
			r.First = append(r.First, protocol.Entry{Place: place, Ticket: ticket})
		}
	}
	return r, nil
}

func parseInt(text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, resp.Malformed(text)
	}
	return n, nil
}

func parseCount(text string) (int, error) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, resp.Malformed(text)
	}
	return int(n), nil
}

func parseToken(text string) (uint64, error) {
	n, ok := protocol.ParseNumber(text)
	if !ok {
		return 0, resp.Malformed(text)
	}
	return n, nil
}
