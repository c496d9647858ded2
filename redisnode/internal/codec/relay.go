package codec

import (
	"bufio"
	"bytes"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/redisnode/internal/resp"
)

// Relay returns a query that runs all of c in one script, as a user's connection requires. The
// script does not run INFO, so in checked mode a call with a trailer also needs [CompleteTrailer].
func Relay(c *protocol.Call, merged bool) (Query[protocol.Reply], error) {
	// Parsing an Encoder's output avoids a second implementation of the encoding.
	var e Encoder
	e.keys.use(c.Keys)
	e.run(scriptRun{mode: EvalBySHA, merged: merged, withTrailer: c.Trailed()}, c, c.Ops)
	command, err := resp.Read(bufio.NewReaderSize(bytes.NewReader(e.Out), len(e.Out)))
	if err != nil {
		return Query[protocol.Reply]{}, err
	}
	words, err := resp.Strings(command)
	if err != nil {
		return Query[protocol.Reply]{}, err
	}
	return Query[protocol.Reply]{
		Eval:   Eval{operations(), words[2:]}, // without EVALSHA and the digest
		Decode: func(reply any) (protocol.Reply, error) { return decodeRelayed(c, reply) },
	}, nil
}

func decodeRelayed(c *protocol.Call, reply any) (protocol.Reply, error) {
	n, entries := len(c.Ops), len(c.Ops)
	if c.Trailed() {
		entries += 2
	}
	r := protocol.Reply{Answers: make([]protocol.Answer, n)}
	if done, short := reply.(int64); short && !c.Trailed() {
		return r, decodeAllDone(r.Answers, c.Ops, done)
	}
	if _, alone := reply.(string); alone {
		reply = []any{reply}
	}
	texts, err := resp.StringsN(reply, entries)
	for i := 0; i < n && err == nil; i++ {
		err = decodeAnswer(&r.Answers[i], c.Ops[i].Kind, []byte(texts[i]))
	}
	if err == nil && c.Trailed() {
		r.Time, err = parseInt(texts[n])
		r.Guard = texts[n+1]
	}
	return r, err
}

// CompleteTrailer adds the fields that come from INFO to the trailer of a relayed call. It calls run
// for each command, which run must not change. The replication ID is read last, so that it covers
// everything before it.
func CompleteTrailer(t *protocol.Trailer, c *protocol.Call, splitInfo bool, run func(command []string) ([]byte, error)) error {
	if c.Durable {
		if info, err := run(infoPersistence); !aofEnabled(info) {
			return err
		}
	}
	for i, command := range infoIdentity(c, splitInfo) {
		info, err := run(command)
		if err != nil {
			return err
		}
		if i == 0 {
			t.Evicted = string(evictedKeys(info))
		}
		t.Incarnation = string(masterReplID(info))
	}
	return nil
}
