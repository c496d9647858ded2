//go:build linux

package gates

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"example.com/redlock/fence/redisgate"
	"example.com/redlock/test/internal/fixture"
)

// repeating is a client that sends each request twice, and returns the second reply.
type repeating struct {
	redisgate.Conn
	between func() // may be nil

	mu   sync.Mutex // guards sent
	sent [][]string
}

func (c *repeating) Do(ctx context.Context, args ...string) (any, error) {
	c.mu.Lock()
	c.sent = append(c.sent, args)
	c.mu.Unlock()
	_, _ = c.Conn.Do(ctx, args...)
	if c.between != nil {
		c.between()
	}
	return c.Conn.Do(ctx, args...)
}

func mustDo(t *testing.T, c redisgate.Conn, args ...string) any {
	t.Helper()
	reply, err := c.Do(t.Context(), args...)
	fixture.Must(t, err)
	return reply
}

func receipts(t *testing.T, c conn, tag string) (keys []string) {
	t.Helper()
	for _, key := range mustDo(t, c, "KEYS", "redlock-gate:?*{"+tag+"}").([]any) {
		keys = append(keys, key.(string))
	}
	return keys
}

// wantReplies runs pairs of a command and its reply, or a part of its error.
func wantReplies(t *testing.T, w *redisgate.Writer, pairs ...string) {
	t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		args := strings.Fields(pair[0])
		v, err := w.Do(t.Context(), args[0], args[1], args[2:]...)
		if err == nil && fmt.Sprint(v) != pair[1] || err != nil && !strings.Contains(err.Error(), pair[1]) {
			t.Errorf("%s returned %.60s, %v; want %s", pair[0], fmt.Sprint(v), err, pair[1])
		}
	}
}

func TestRedisRepeatGetsTheFirstReply(t *testing.T) {
	t.Parallel()
	w := redisWriter(t, redisGate(t, &repeating{Conn: redis(t)}, "x"), 5)
	wantReplies(t, w,
		"SET {x} 1 NX", "OK",
		"SET {x} 2 NX", "<nil>",
		"GETDEL {x}", "1",
		"RPUSH l{x} a b c d", "4",
		"LPOP l{x} 2", "[a b]",
		"ZPOPMIN z{x}", "[]",
		"BITFIELD b{x} OVERFLOW FAIL INCRBY u2 0 3 INCRBY u2 0 3 GET u2 0", "[3 <nil> 3]",
		"INCRBY n{x} 9007199254740991", "9007199254740991",
		"LRANGE l{x} 0 -1", "[c d]",
	)
}

func TestRedisRepeatOfAFailedWriteDoesNotRun(t *testing.T) {
	t.Parallel()
	direct := redis(t)
	c := &repeating{Conn: direct}
	w := redisWriter(t, redisGate(t, c, "x"), 5)
	wantReplies(t, w, "SET {x} text", "OK")
	c.between = func() { mustDo(t, direct, "SET", "{x}", "1") }
	wantReplies(t, w, "INCR {x}", "not an integer", "GET {x}", "1")
}

func TestRedisWriteRunsOnceIfItsReceiptCannotBeStored(t *testing.T) {
	t.Parallel()
	direct := redis(t)
	c := &repeating{Conn: direct}
	w := redisWriter(t, redisGate(t, c, "x"), 5)
	mustDo(t, direct, "ACL", "SETUSER", "default", "-hset")
	c.between = func() { mustDo(t, direct, "ACL", "SETUSER", "default", "+hset") }
	wantReplies(t, w, "INCR {x}", "may or may not have run", "GET {x}", "1", "INCR {x}", "2")
}

// A network can deliver requests long after their client has sent them again.
func TestRedisDelayedRequestsDoNotRunAgain(t *testing.T) {
	t.Parallel()
	ctx, direct := bounded(t), redis(t)
	c := &repeating{Conn: direct}
	w := redisWriter(t, redisGate(t, c, "x"), 5)
	wantReplies(t, w, "INCR {x}", "1", "INCR {x}", "2")
	for _, when := range []string{"before", "after"} {
		for _, request := range c.sent {
			_, _ = direct.Do(ctx, request...)
		}
		if n := mustDo(t, direct, "GET", "{x}"); n != "2" {
			t.Errorf("%s the receipt expired: got %v, want 2", when, n)
		}
		for _, key := range receipts(t, direct, "x") {
			mustDo(t, direct, "DEL", key)
		}
	}
}

func TestRedisConcurrentWritesRunOnceAndLeaveFewReceipts(t *testing.T) {
	t.Parallel()
	const leases, goroutines, writes = 5, 8, 10
	ctx, direct := bounded(t), redis(t)
	g := redisGate(t, &repeating{Conn: direct}, "x")
	var replies sync.Map
	for range leases {
		w := redisWriter(t, g, 5)
		var all sync.WaitGroup
		for range goroutines {
			all.Go(func() {
				for range writes {
					n, err := w.Do(ctx, "INCR", "{x}")
					if _, twice := replies.LoadOrStore(n, true); twice || err != nil {
						t.Errorf("got %v, %v; want a new number", n, err)
					}
				}
			})
		}
		all.Wait()
	}
	if n, want := mustDo(t, direct, "GET", "{x}"), fmt.Sprint(leases*goroutines*writes); n != want {
		t.Errorf("got %v, want %s", n, want)
	}
	keys := receipts(t, direct, "x")
	if len(keys) == 0 || len(keys) > goroutines {
		t.Errorf("got %d receipts, want 1 to %d", len(keys), goroutines)
	}
	for _, key := range keys {
		if left := mustDo(t, direct, "TTL", key).(int64); left <= 0 || left > 120 {
			t.Errorf("%s has the TTL %d, want at most two minutes", key, left)
		}
	}
}

func TestRedisKeepsNoLargeReply(t *testing.T) {
	t.Parallel()
	ctx, direct, large := bounded(t), redis(t), strings.Repeat("x", 70_000)
	mustDo(t, direct, "RPUSH", "{x}", large, large, "last")
	if v, err := redisWriter(t, redisGate(t, direct, "x"), 5).Do(ctx, "LPOP", "{x}"); v != large || err != nil {
		t.Errorf("without a repeat: got %.10v, %v; want the value", v, err)
	}
	w := redisWriter(t, redisGate(t, &repeating{Conn: direct}, "x"), 5)
	if v, err := w.Do(ctx, "LPOP", "{x}"); !errors.Is(err, redisgate.ErrReplyLost) {
		t.Errorf("with a repeat: got %.10v, %v; want ErrReplyLost", v, err)
	}
	wantReplies(t, w, "LRANGE {x} 0 -1", "[last]")
}

func TestRedisRoundsNoNumber(t *testing.T) {
	t.Parallel()
	ctx, direct := bounded(t), redis(t)
	for _, c := range []redisgate.Conn{direct, &repeating{Conn: direct}} {
		mustDo(t, direct, "FLUSHALL")
		w := redisWriter(t, redisGate(t, c, "x"), 5)
		wantReplies(t, w,
			"INCRBY {x} 9007199254740992", "9007199254740992",
			"incr {x}", "9007199254740993",
			"INCRBY {x} 9214364837600034814", "9223372036854775807",
			"DECR {x}", "9223372036854775806",
			"DECRBY n{x} 9007199254740993", "-9007199254740993",
			"HINCRBY h{x} id 1798623068183202001", "1798623068183202001",
			"BITFIELD b{x} SET i64 0 1798623068183202001", "[0]",
			"PEXPIREAT n{x} 9007199254740993", "1",
		)
		if n, err := w.Do(ctx, "DECR", "{x}"); n != int64(9223372036854775805) || err != nil {
			t.Errorf("got %#v, %v; want an exact int64", n, err)
		}
		for _, command := range []string{"BITFIELD b{x} INCRBY i64 0 1", "BITFIELD_RO b{x} GET i64 0", "PEXPIRETIME n{x}"} {
			args := strings.Fields(command)
			if v, err := w.Do(ctx, args[0], args[1], args[2:]...); !errors.Is(err, redisgate.ErrReplyLost) {
				t.Errorf("%s returned %v, %v; want ErrReplyLost", command, v, err)
			}
		}
	}
}

func TestRedisGateNeedsOnlyTheDocumentedPermissions(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("../../fence/redisgate/redisgate.go")
	fixture.Must(t, err)
	rule := strings.Fields(regexp.MustCompile(`~redlock-gate:.*`).FindString(string(source)))
	server := fixture.StartRedis(t, 1)
	direct := conn{server.Client(0)}
	mustDo(t, direct, append([]string{"ACL", "SETUSER", "app", "on", ">secret", "~stock:*", "+incrby", "+hincrby"}, rule...)...)
	client := goredis.NewClient(&goredis.Options{Addr: server.Servers[0].Addr(), Username: "app", Password: "secret"})
	defer client.Close()
	w := redisWriter(t, redisGate(t, &repeating{Conn: goRedis{client}}, "x"), 5)
	wantReplies(t, w, "INCRBY stock:{x} 9007199254740993", "9007199254740993", "HINCRBY stock:h{x} n 9007199254740993", "9007199254740993")

	mustDo(t, direct, "ACL", "SETUSER", "app", "-pexpire")
	if _, err := redisGate(t, goRedis{client}, "y").Open(bounded(t), 5); err == nil || len(receipts(t, direct, "y")) > 0 {
		t.Errorf("without PEXPIRE: got error %v and the receipts %q, want an error and no key that lasts forever", err, receipts(t, direct, "y"))
	}
}
