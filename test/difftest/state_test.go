package difftest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/rueidis"

	"example.com/redlock/internal/redis/nodemodel"
	"example.com/redlock/internal/redis/protocol"
)

// stored is a key of any type. A string has one field without a name.
type stored struct {
	kind   string
	left   int64
	fields map[string]string
}

// dump answers key, type, remaining time and fields of all keys.
var dump = rueidis.NewLuaScript(`local all = {}
for _, key in ipairs(redis.call('KEYS', '*')) do
  local kind = redis.call('TYPE', key).ok
  local fields = kind == 'string' and {'', redis.call('GET', key)} or kind == 'hash' and redis.call('HGETALL', key) or
    redis.call('ZRANGE', key, '0', '-1', 'WITHSCORES')
  all[#all + 1] = {key, kind, tostring(redis.call('PTTL', key)), unpack(fields)}
end
return all`)

func (c *comparison) serverState() map[string]stored {
	keys, err := dump.Exec(c.t.Context(), c.raw, nil, nil).ToArray()
	if err != nil {
		c.t.Fatal(err)
	}
	all := map[string]stored{}
	for _, key := range keys {
		texts, _ := key.AsStrSlice()
		s := stored{kind: texts[1], fields: map[string]string{}}
		s.left, _ = strconv.ParseInt(texts[2], 10, 64)
		for pair := range slices.Chunk(texts[3:], 2) {
			if score, _ := strconv.ParseFloat(pair[1], 64); s.kind == "zset" { // it may have an exponent
				pair[1] = strconv.FormatUint(uint64(score), 10)
			}
			s.fields[pair[0]] = pair[1]
		}
		all[texts[0]] = s
	}
	return all
}

// embeddedState does without the script, which is slow on a Lua in Go under the race detector.
func embeddedState(db *miniredis.RedisDB) map[string]stored {
	all := map[string]stored{}
	for _, key := range db.Keys() {
		s := stored{kind: db.Type(key), left: cmp.Or(db.TTL(key).Milliseconds(), -1), fields: map[string]string{}}
		switch s.kind {
		case "string":
			s.fields[""], _ = db.Get(key)
		case "hash":
			fields, _ := db.HKeys(key)
			for _, field := range fields {
				s.fields[field] = db.HGet(key, field)
			}
		case "zset":
			scores, _ := db.SortedSet(key)
			for member, score := range scores {
				s.fields[member] = strconv.FormatUint(uint64(score), 10)
			}
		}
		all[key] = s
	}
	return all
}

func (c *comparison) modelState() map[string]stored {
	all := map[string]stored{}
	for _, key := range c.model.Keys(c.now) {
		s, end := stored{kind: "hash", left: -1, fields: c.model.Fields(key)}, c.model.Expiry(key)
		if v, ok := c.model.Get(key, c.now); ok {
			s.kind, s.fields, end = "string", map[string]string{"": v.Text}, v.Expires
		} else if s.fields == nil {
			s.kind, s.fields = "zset", map[string]string{}
			for member, score := range c.model.Scores(key) {
				s.fields[member] = strconv.FormatUint(score, 10)
			}
		}
		if end != 0 {
			s.left = end - c.now/1000
		}
		all[key] = s
	}
	return all
}

// compareState compares all keys. The model needs no index of writers, so that is compared
// with the server's own queue.
func (c *comparison) compareState() {
	got, want := c.state(c), c.modelState()
	for _, name := range names {
		queue, index := got[c.keys.Queue(name)], got[writersKey(c.keys, name)]
		for member, ticket := range queue.fields {
			if isWriter(member) && (index.fields[member] != ticket || index.left != queue.left) {
				c.fail("queue %#v, its writers %#v", queue, index)
			}
		}
		delete(got, writersKey(c.keys, name))
	}
	for _, state := range []map[string]stored{got, want} {
		for key := range state {
			if g, m := got[key], want[key]; g.kind != m.kind || g.left != m.left || !maps.Equal(g.fields, m.fields) {
				c.fail("%q\nserver %#v\n model %#v", key, g, m)
			}
		}
	}
}

func isWriter(member string) bool {
	p, ok := protocol.ParsePlace(member)
	return ok && p.Mode == protocol.Exclusive
}

// fail ends the test, and shows the last call with the state that it found.
func (c *comparison) fail(format string, args ...any) {
	c.t.Helper()
	c.t.Errorf(format, args...)
	c.t.Logf("at %d ms, %+v, guard %q", c.now/1000, c.called.Keys, c.called.Guard)
	for i, op := range c.called.Ops {
		c.t.Logf("%d: %s %s", i, op.Kind.String(), strings.Trim(strconv.Quote(fmt.Sprintf("%+v", op)), `"`))
	}
	c.t.Fatalf("before: %q", c.before)
}

// The following change the server and the model alike.

func (c *comparison) delete(key string) {
	c.do("DEL", key)
	c.model.Delete(key)
}

// set stores a string for ttl milliseconds, or for ever if that is 0.
func (c *comparison) set(key, text string, ttl int64) {
	if ttl == 0 {
		c.do("SET", key, text)
		c.do("PERSIST", key) // miniredis keeps the end of a frame that came too late
		c.model.Set(key, nodemodel.Value{Text: text})
		return
	}
	c.do("SET", key, text, "PX", strconv.FormatInt(ttl, 10))
	c.model.Set(key, nodemodel.Value{Text: text, Expires: c.now/1000 + ttl})
}

// setHash stores a hash of one field, for a while.
func (c *comparison) setHash(key, field, text string) {
	c.delete(key)
	c.do("HSET", key, field, text)
	c.do("PEXPIRE", key, "300")
	c.model.SetField(key, field, text)
	c.model.SetExpiry(key, c.now/1000+300)
}

func (c *comparison) setScore(key, member string, score uint64) {
	if c.model.Scores(key) == nil {
		c.delete(key)
	}
	c.do("ZADD", key, strconv.FormatUint(score, 10), member)
	c.model.SetScore(key, member, score)
}
