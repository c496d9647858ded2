// Package nodemodel models one Redis server as a pure function of its state, the call and the time.
// It mirrors the Lua scripts in redisnode, and a test compares the two, so every change must be
// made in both.
//
// It has no clock, randomness or I/O of its own. A Node is not safe for
// concurrent use.
package nodemodel

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"example.com/redlock/internal/redis/protocol"
)

// Value is a string as a server stores it.
type Value struct {
	Text string
	// Expires is the Unix time in milliseconds after which the value expires, or 0 for never.
	Expires int64
}

// Node is a server process and its data. Use New, because the zero value has no run id.
type Node struct {
	process  process
	strings  map[string]Value
	hashes   map[string]map[string]string
	zsets    map[string]map[string]uint64
	expiries map[string]int64 // as Value.Expires, for the hashes and zsets that expire
	// orders caches the members of sorted sets in order. It is filled on demand.
	orders map[string][]string
	// listening holds the subscribed clients, and wakes the messages that were published since the
	// last TakeWakes.
	listening map[string]bool
	wakes     []protocol.Wake
}

// New returns a blank node.
func New(runID string) *Node {
	return &Node{
		process: process{runID: runID, replID: runID}, strings: map[string]Value{}, hashes: map[string]map[string]string{},
		zsets: map[string]map[string]uint64{}, expiries: map[string]int64{}, listening: map[string]bool{},
	}
}

// Clone returns a copy that shares nothing with n.
func (n *Node) Clone() *Node {
	c := &Node{
		process: n.process, strings: maps.Clone(n.strings),
		hashes: make(map[string]map[string]string, len(n.hashes)), zsets: make(map[string]map[string]uint64, len(n.zsets)),
		expiries: maps.Clone(n.expiries), listening: maps.Clone(n.listening), wakes: slices.Clone(n.wakes),
	}
	for key, fields := range n.hashes {
		c.hashes[key] = maps.Clone(fields)
	}
	for key, members := range n.zsets {
		c.zsets[key] = maps.Clone(members)
	}
	return c
}

// AppendState appends the state at now, in microseconds since 1970, to b. Two nodes that append the
// same bytes behave alike from then on, except where the absolute time matters.
func (n *Node) AppendState(b []byte, now int64) []byte {
	b = appendText(b, n.Incarnation())
	for _, key := range slices.Sorted(maps.Keys(n.strings)) {
		v := n.strings[key]
		if v.expired(now) {
			continue
		}
		b = appendText(append(b, 's'), key)
		b = appendText(b, v.Text)
		b = strconv.AppendInt(b, v.left(now), 10)
	}
	n.sweepSets(now)
	for _, key := range slices.Sorted(maps.Keys(n.hashes)) {
		b = strconv.AppendInt(appendText(append(b, 'h'), key), n.left(key, now), 10)
		for _, field := range slices.Sorted(maps.Keys(n.hashes[key])) {
			b = appendText(append(b, 'f'), field)
			b = appendText(b, n.hashes[key][field])
		}
	}
	for _, key := range slices.Sorted(maps.Keys(n.zsets)) {
		b = strconv.AppendInt(appendText(append(b, 'z'), key), n.left(key, now), 10)
		for _, member := range slices.Sorted(maps.Keys(n.zsets[key])) {
			b = appendText(append(b, 'm'), member)
			b = strconv.AppendUint(b, n.zsets[key][member], 10)
		}
	}
	return b
}

// sweepSets deletes the hashes and zsets that have expired.
func (n *Node) sweepSets(now int64) {
	for key := range n.expiries {
		n.expire(key, now)
	}
}

// expire deletes a hash or zset if it has expired.
func (n *Node) expire(key string, now int64) {
	if (Value{Expires: n.expiries[key]}).expired(now) {
		n.Delete(key)
	}
}

func appendText(b []byte, s string) []byte {
	b = strconv.AppendInt(b, int64(len(s)), 10)
	return append(append(b, ':'), s...)
}

func (v Value) expired(now int64) bool { return v.Expires != 0 && now/1000 > v.Expires }

// left is the remaining time in milliseconds, or -1 if the value never expires.
func (v Value) left(now int64) int64 {
	if v.Expires == 0 {
		return -1
	}
	return v.Expires - now/1000
}

// Get returns the string stored under key at now, in microseconds since 1970. Like a server, it deletes an
// expired value, which therefore does not reappear if the clock goes back.
func (n *Node) Get(key string, now int64) (Value, bool) {
	v, ok := n.strings[key]
	if ok && v.expired(now) {
		delete(n.strings, key)
		return Value{}, false
	}
	return v, ok
}

// holdsSet reports whether the key holds a hash or a sorted set.
func (n *Node) holdsSet(key string) bool { return len(n.hashes[key]) > 0 || len(n.zsets[key]) > 0 }

// exists reports whether anything is stored under key.
func (n *Node) exists(key string, now int64) bool {
	n.expire(key, now)
	_, isString := n.Get(key, now)
	return isString || n.holdsSet(key)
}

// left is the remaining time of a key of any type, as Value.left.
func (n *Node) left(key string, now int64) int64 {
	return Value{Expires: max(n.strings[key].Expires, n.expiries[key])}.left(now)
}

// fitsZset reports whether the key is absent or holds a sorted set.
func (n *Node) fitsZset(key string, now int64) bool {
	return !n.exists(key, now) || len(n.zsets[key]) > 0
}

// Set stores a string, as any client of the server can.
func (n *Node) Set(key string, v Value) {
	n.Delete(key)
	n.strings[key] = v
}

// SetField stores a field of a hash.
func (n *Node) SetField(key, field, text string) {
	delete(n.strings, key)
	if n.hashes[key] == nil {
		n.hashes[key] = map[string]string{}
	}
	n.hashes[key][field] = text
}

// Fields returns the hash stored under key.
func (n *Node) Fields(key string) map[string]string { return maps.Clone(n.hashes[key]) }

// Scores returns the sorted set stored under key.
func (n *Node) Scores(key string) map[string]uint64 { return maps.Clone(n.zsets[key]) }

// Expiry works like PEXPIRETIME for a hash or sorted set, but returns 0 if the key never expires.
func (n *Node) Expiry(key string) int64 { return n.expiries[key] }

// SetExpiry works like PEXPIREAT for a hash or sorted set.
func (n *Node) SetExpiry(key string, ms int64) {
	if n.holdsSet(key) {
		n.expiries[key] = ms
	}
}

// Score returns the score of a member of a sorted set, or 0 if there is no such member.
func (n *Node) Score(key, member string) uint64 { return n.zsets[key][member] }

// members returns a sorted set, unless it has expired. The caller must not change it.
func (n *Node) members(key string, now int64) map[string]uint64 {
	n.expire(key, now)
	return n.zsets[key]
}

// SetScore adds a member to a sorted set, or moves it.
func (n *Node) SetScore(key, member string, score uint64) {
	delete(n.strings, key)
	if n.zsets[key] == nil {
		n.zsets[key] = map[string]uint64{}
	}
	if n.orders[key] != nil {
		n.removeFromOrder(key, member)
		n.orders[key] = slices.Insert(n.orders[key], n.rank(key, member, score), member)
	}
	n.zsets[key][member] = score
}

// deleteMember works like ZREM, and reports whether the member existed.
func (n *Node) deleteMember(key, member string) bool {
	if _, ok := n.zsets[key][member]; !ok {
		return false
	}
	n.removeFromOrder(key, member)
	delete(n.zsets[key], member)
	if len(n.zsets[key]) == 0 {
		n.Delete(key)
	}
	return true
}

// deleteBelow removes the members that have a lower score.
func (n *Node) deleteBelow(key string, score uint64) {
	for range n.rank(key, "", score) {
		n.deleteMember(key, n.ordered(key)[0])
	}
}

// removeFromOrder removes a member from the cached order of its set.
func (n *Node) removeFromOrder(key, member string) {
	if score, ok := n.zsets[key][member]; ok && n.orders[key] != nil {
		i := n.rank(key, member, score)
		n.orders[key] = slices.Delete(n.orders[key], i, i+1)
	}
}

// ordered returns the members of a sorted set in order. The slice is valid until the set changes.
func (n *Node) ordered(key string) []string {
	if scores := n.zsets[key]; len(scores) > 0 && n.orders[key] == nil {
		if n.orders == nil {
			n.orders = map[string][]string{}
		}
		n.orders[key] = slices.SortedFunc(maps.Keys(scores), func(a, b string) int {
			return compareMembers(a, scores[a], b, scores[b])
		})
	}
	return n.orders[key]
}

// rank returns how many members of a sorted set sort before the given member and score.
func (n *Node) rank(key, member string, score uint64) int {
	scores := n.zsets[key]
	i, _ := slices.BinarySearchFunc(n.ordered(key), member, func(other, member string) int {
		return compareMembers(other, scores[other], member, score)
	})
	return i
}

func compareMembers(a string, scoreA uint64, b string, scoreB uint64) int {
	return cmp.Or(cmp.Compare(scoreA, scoreB), cmp.Compare(a, b))
}

// Listen subscribes the client to its wake-up messages, or unsubscribes it.
func (n *Node) Listen(client string, on bool) {
	if on {
		n.listening[client] = true
	} else {
		delete(n.listening, client)
	}
}

// TakeWakes returns the messages that were published since the previous call.
func (n *Node) TakeWakes() []protocol.Wake {
	wakes := n.wakes
	n.wakes = nil
	return wakes
}

// Keys returns the keys that exist at now, in microseconds since 1970, in order.
func (n *Node) Keys(now int64) []string {
	n.Sweep(now)
	keys := slices.Collect(maps.Keys(n.strings))
	keys = slices.AppendSeq(keys, maps.Keys(n.hashes))
	keys = slices.AppendSeq(keys, maps.Keys(n.zsets))
	slices.Sort(keys)
	return keys
}

// Delete removes a key of any type.
func (n *Node) Delete(key string) {
	delete(n.strings, key)
	delete(n.hashes, key)
	delete(n.zsets, key)
	delete(n.expiries, key)
	delete(n.orders, key)
}

// Flush removes all data; the process keeps running.
func (n *Node) Flush() {
	clear(n.strings)
	clear(n.hashes)
	clear(n.zsets)
	clear(n.expiries)
	clear(n.orders)
}

// Restore replaces the node's data with the data of was, an earlier state.
func (n *Node) Restore(was *Node) {
	c := was.Clone()
	n.strings = c.strings
	n.hashes = c.hashes
	n.zsets = c.zsets
	n.expiries = c.expiries
	clear(n.orders)
}

// Sweep deletes what has expired at now, in microseconds since 1970, as a
// server does in the background. It matters where the clock goes back
// afterwards.
func (n *Node) Sweep(now int64) {
	maps.DeleteFunc(n.strings, func(_ string, v Value) bool { return v.expired(now) })
	n.sweepSets(now)
}
