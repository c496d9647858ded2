package codec

import (
	"bytes"
	"cmp"
	"slices"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// A trailer is the commands at the end of a call that show which server has answered it, and when.

// trailer writes a trailer. In the checked mode, it reads the replication section of INFO. It adds stats
// if the server counts evicted keys, and persistence for a durable node.
func (e *Encoder) trailer(c *protocol.Call, f *Format) {
	if !f.Scripted {
		e.command("TIME", 0)
		e.command("GET", 1)
		e.word(e.keys.guard)
	}
	if f.PlainWrite && NeedsWrites(c) {
		e.command("DEL", 1)
		e.word(f.Keys.Nothing())
	}
	for _, command := range infoIdentity(c, f.SplitInfo) {
		e.Out = resp.AppendCommand(e.Out, command)
	}
	if c.Durable {
		e.Out = resp.AppendCommand(e.Out, infoPersistence)
	}
}

// trailer reads the replies to a trailer. It leaves out a part that is refused.
// It returns only a refusal that concerns the whole server.
func (d *Decoder) trailer(t *protocol.Trailer, c *protocol.Call, f *Format) error {
	var refusals [6]error
	var text []byte
	if !f.Scripted {
		refusals[0] = d.Array(2)
		if refusals[0] == nil {
			seconds, first := d.Int()
			micros, second := d.Int()
			d.Fail(cmp.Or(first, second))
			t.Time = seconds*1e6 + micros
		}
		text, refusals[1] = d.Text()
		t.Guard = reuse(&d.guard, text)
	}
	if f.PlainWrite && NeedsWrites(c) {
		_, refusals[2] = d.Int()
	}
	for i := range infoIdentity(c, f.SplitInfo) {
		text, refusals[3+i] = d.Text()
		if c.Evictions && i == 0 {
			t.Evicted = reuse(&d.evicted, evictedKeys(text))
		}
		if replID := masterReplID(text); replID != nil {
			t.Incarnation = reuse(&d.replID, replID)
		}
	}
	if c.Durable {
		text, refusals[5] = d.Text()
		if !aofEnabled(text) {
			t.Incarnation = ""
		}
	}
	for _, refusal := range refusals {
		if rediserr.ConcernsServer(refusal) {
			return refusal
		}
	}
	return nil
}

// reuse returns text as a string. It allocates only if text differs from the last one.
func reuse(last *string, text []byte) string {
	if *last != string(text) {
		*last = string(text)
	}
	return *last
}

var (
	infoReplication = []string{"INFO", "replication"}
	infoWithStats   = []string{"INFO", "replication", "stats"}
	infoPersistence = []string{"INFO", "persistence"}

	replIDOnly          = [][]string{infoReplication}
	replIDAndEvictions  = [][]string{infoWithStats}
	evictionsThenReplID = [][]string{{"INFO", "stats"}, infoReplication}
)

// InfoReplication returns the INFO command with which a trailer reads the replication ID and, if
// withStats is true, the number of evicted keys.
func InfoReplication(withStats bool) []string {
	if withStats {
		return slices.Clone(infoWithStats)
	}
	return slices.Clone(infoReplication)
}

// infoIdentity returns the commands that show whether the node has restarted, been promoted or evicted
// keys. The first command shows the evictions, and the last shows the replication ID.
func infoIdentity(c *protocol.Call, split bool) [][]string {
	switch {
	case c.BestEffort:
		return nil
	case !c.Evictions:
		return replIDOnly
	case split:
		return evictionsThenReplID
	}
	return replIDAndEvictions
}

func evictedKeys(info []byte) []byte { return infoField(info, "\nevicted_keys:") }

// infoField returns the rest of the line that begins with head.
func infoField(info []byte, head string) []byte {
	_, rest, _ := bytes.Cut(info, []byte(head))
	value, _, _ := bytes.Cut(rest, []byte("\r"))
	return value
}

// masterReplID finds master_replid in the reply to infoReplication. It returns nil for a replica, which
// shows its master's ID.
func masterReplID(info []byte) []byte {
	if !bytes.Contains(info, []byte("\nrole:master\r")) {
		return nil
	}
	return infoField(info, "\nmaster_replid:")
}

// aofEnabled reads the reply to infoPersistence.
func aofEnabled(info []byte) bool { return bytes.Contains(info, []byte("\naof_enabled:1")) }
