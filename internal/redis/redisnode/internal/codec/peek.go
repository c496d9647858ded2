package codec

import (
	"fmt"
	"strconv"
	"strings"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// ReadSemaphore returns the query for a Queue that has a Peek. merged permits MGET.
func ReadSemaphore(q protocol.Queue, merged bool) Query[protocol.QueueReply] {
	keys := []string{q.Keys.Guard(), q.Keys.KeptIndex(), q.Keys.Lease(q.Name), q.Keys.Queue(q.Name)}
	for _, name := range q.Peek.Slots {
		keys = append(keys, q.Keys.Lease(name))
	}
	var kind string
	switch {
	case q.Keys.Plain:
		kind = keysPlain
	case merged:
		kind = keysMerged
	}
	eval := peekScript().eval(keys, strconv.Itoa(max(q.Most, 1)-1), q.Peek.Client, kind)
	return Query[protocol.QueueReply]{eval, func(reply any) (protocol.QueueReply, error) {
		r, err := decodePeek(reply, len(q.Peek.Slots))
		return protocol.QueueReply{Peek: r}, err
	}}
}

// decodePeek reads the reply of peek.lua.
func decodePeek(reply any, slots int) (*protocol.PeekReply, error) {
	texts, err := resp.Strings(reply)
	if err != nil || len(texts) < 3 {
		return nil, resp.Malformed(fmt.Sprintf("%d entries for a semaphore", len(texts)))
	}
	digits := texts[0]
	if len(digits) != slots || strings.Trim(digits, "01") != "" {
		return nil, resp.Malformed(digits)
	}
	r := &protocol.PeekReply{Taken: make([]bool, slots), Holder: texts[1]}
	for i := range r.Taken {
		r.Taken[i] = digits[i] == '1'
	}
	r.Queued, err = parseCount(texts[2])
	if err != nil {
		return nil, err
	}
	for _, text := range texts[3:] {
		position, err := parseCount(text)
		if err != nil {
			return nil, err
		}
		r.Own = append(r.Own, position)
	}
	return r, nil
}
