package difftest

import (
	"crypto/sha1"
	"encoding/hex"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/internal/redis/nodemodel"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/testkit/await"
)

// values are what other clients, operators and bugs may leave in a lease key:
// leases with odd deadlines, near misses of leases, foreign values. An extension or a release
// reads no further than its own id and one digit, so what is wrong behind that has another id.
func (w *comparison) value() string {
	id := pick(w.rnd, ids...)
	return pick(w.rnd,
		id+":5", id+":5 somebody else", id+":007 zeros", "~broken "+id+":5", "~broken "+id+":9 owner", id+":5 ",
		id+":", idB+":5x", idB+":12345678901234567", idB+":9007199254740992", id+":9007199254740991", id+":-5",
		id[1:]+":5", id+"0:5", "ABCDEF"+id[6:]+":5", "~broken", "~broken ~broken "+id+":5", "~shared", "~readers", "~broken ~readers",
		"8f2d-foreign-client", "", "\x00\xff", "redlock:{a}",
	)
}

// meddle does to both what no call of ours does.
func (w *comparison) meddle() {
	if w.rnd.IntN(600) == 0 {
		w.do("FLUSHALL") // it may come back with what it had
		if err := w.restart(); err != nil {
			w.t.Fatal(err)
		}
		w.deafenAll()
		w.model.Restart(w.runID(), false)
		w.replicate()
		w.hello()
		return
	}
	key := w.keys.Lease(pick(w.rnd, names...))
	switch w.rnd.IntN(20) {
	case 0:
		w.delete(key)
	case 1:
		w.setHash(key, "x", "y")
	case 2:
		w.do("FLUSHALL")
		w.model.Flush()
		if w.rnd.IntN(8) > 0 {
			w.hello()
		}
	case 3:
		w.do("SCRIPT", "FLUSH")
		w.flushed = true
	case 4:
		w.hello()
	case 5:
		w.spoilCounters()
	case 6:
		w.spoilGuard()
	case 7, 8, 9:
		w.watch()
	case 10:
		w.promote()
	case 13:
		w.restartDurable()
	case 14:
		w.switchLog()
	case 11, 12:
		for range 1 + w.rnd.IntN(4) {
			w.configure()
			if w.rnd.IntN(3) > 0 {
				w.watch()
			}
		}
	default:
		w.setForeign(key, w.value())
	}
}

func (w *comparison) setForeign(key, text string) {
	sum := sha1.Sum([]byte(text))
	w.foreign[nodemodel.HolderOf(text)] = hex.EncodeToString(sum[:])
	// Below, above and far above what a lease may have; none.
	ttl := pick[int64](w.rnd, 0, 60, 800, maxTTL-100, maxTTL+protocol.ClockSlack, maxTTL+protocol.ClockSlack+1, 3_600_000)
	w.set(key, text, ttl)
}

func (w *comparison) spoilCounters() {
	counters := w.keys.Counters()
	w.delete(counters)
	switch w.rnd.IntN(4) {
	case 0:
		w.set(counters, "no sorted set", 500)
	case 1:
		w.setHash(w.keys.CountersV1(), pick(w.rnd, "floor", "since", "clock", "17"), pick(w.rnd, "", "x", "-1", "1e3", "007", "5000", "9007199254740992"))
	default:
		w.setScore(counters, strconv.Itoa(protocol.Shard(pick(w.rnd, names...))), pick(w.rnd, 7, maxExact-1, maxExact))
	}
}

// anothersGuard is that of another process.
var anothersGuard = protocol.Guard{Life: "another", Conf: usualConf.String()}.String()

// spoilGuard stores a guard that is none, one of protocol 1, or one of another process: data
// that came from elsewhere.
func (w *comparison) spoilGuard() {
	life, conf, former := w.model.Life(), usualConf.String(), usualConf
	former.Protocol = protocol.Version1
	w.shown = pick(w.rnd, "junk", "", anothersGuard, anothersGuard, "quarantine:x", "quarantine:x|-",
		"quarantine:"+life+"::0|-", "quarantine:"+life+":5f:0|-", "quarantine:"+life+":5f:7|"+conf,
		"quarantine:other:5f:0|-", "quarantine:other:5f:0|"+conf, w.model.RunID()+"|"+former.String(), "other|"+former.String())
	w.set(w.keys.Guard(), w.shown, 0)
	switch w.rnd.IntN(4) {
	case 0:
		w.introduce(protocol.IntentUpgrade)
	case 1, 2:
		w.hello()
	}
}

// promote makes the server a replica of nothing, and a master again.
func (w *comparison) promote() {
	// An embedded server is never a replica, and one that was is never durable.
	if w.embedded || w.standings[protocol.StandingDurable] < 3 {
		return
	}
	host, port, _ := strings.Cut(fixture.Deaf(w.t), ":")
	w.do("REPLICAOF", host, port)
	w.do("REPLICAOF", "NO", "ONE")
	w.replicate()
	w.promotions++
	w.hello()
	if w.freed == 0 {
		w.freeBacklog()
	}
}

// freeBacklog has the server do what it does when it has had no replica for long.
func (w *comparison) freeBacklog() {
	w.do("CONFIG", "SET", "repl-backlog-ttl", "1")
	w.advance(int(3 * time.Second / tick))
	await.True(w.t, 20*time.Second, "the server frees its replication backlog", func() bool {
		return w.info("replication", "repl_backlog_active") == "0"
	})
	w.do("CONFIG", "SET", "repl-backlog-ttl", "0")
	w.replicate()
	w.freed++
	w.hello()
}

// restartDurable gives the server, marked as durable, the guard of another
// process.
func (w *comparison) restartDurable() {
	w.declare()
	w.introduce(protocol.IntentMarkDurable)
	w.set(w.keys.Process(), "another another 0 1", 0)
	w.shown = anothersGuard
	w.set(w.keys.Guard(), w.shown, 0)
	w.introduce(pick(w.rnd, protocol.IntentCheck, protocol.IntentReadOnly, protocol.IntentConfirmDurable, protocol.IntentConfirmDurable, protocol.IntentConfirmDurable, protocol.IntentDataLost, protocol.IntentMarkDurable))
}

// switchLog has the server write no log for a while. After that it is not durable before it
// starts again.
func (w *comparison) switchLog() {
	if w.embedded || w.unlogged > 0 || w.standings[protocol.StandingDurable] < 3 {
		return
	}
	w.unlogged++
	for _, on := range []bool{false, true} {
		w.declare()
		w.introduce(protocol.IntentMarkDurable)
		w.do("CONFIG", "SET", "appendonly", map[bool]string{false: "no", true: "yes"}[on])
		await.True(w.t, 20*time.Second, "the server has written its log again", func() bool {
			return w.info("persistence", "aof_rewrite_in_progress") == "0" && w.info("persistence", "aof_rewrite_scheduled") == "0"
		})
		w.model.SetLog(on)
		if !on { // the released version removes the mark
			w.introduce(protocol.IntentCheck)
			w.delete(w.keys.Durable())
		}
		for _, intent := range []protocol.Intent{protocol.IntentReadOnly, protocol.IntentUnmarkDurable, protocol.IntentCheck, protocol.IntentMarkDurable} {
			w.introduce(intent)
			for range 10 {
				w.batch()
				w.compareState()
			}
		}
	}
}
