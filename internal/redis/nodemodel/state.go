// Package nodemodel is what one node does, as a pure function of its state,
// the call and the time: the twin of the Lua scripts in redisnode. A test
// keeps the two equal; whatever is changed here is changed there.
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
	// Expires is the millisecond since 1970 after which the value is gone; 0
	// for never.
	Expires int64
}

// Node is a server process and its data. The zero value has no run id and
// cannot be introduced; use New.
type Node struct {
	process process
	strings map[string]Value
	hashes  map[string]map[string]string
	zsets   map[string]map[string]uint64
	ends    map[string]int64 // as Value.Expires, of hashes and zsets that have an end
	// orders has the members of those sorted sets whose order was asked for.
	orders map[string][]string
	// listening are the clients that hear what is published to them, and wakes what
	// was published since TakeWakes.
	listening map[string]bool
	wakes     []protocol.Wake
}

// New returns a blank node.
func New(runID string) *Node {
	return &Node{
		process: process{runID: runID, replID: runID}, strings: map[string]Value{}, hashes: map[string]map[string]string{},
		zsets: map[string]map[string]uint64{}, ends: map[string]int64{}, listening: map[string]bool{},
	}
}

// Clone returns a copy that shares nothing with n.
func (n *Node) Clone() *Node {
	c := &Node{
		process: n.process, strings: maps.Clone(n.strings),
		hashes: make(map[string]map[string]string, len(n.hashes)), zsets: make(map[string]map[string]uint64, len(n.zsets)),
		ends: maps.Clone(n.ends), listening: maps.Clone(n.listening), wakes: slices.Clone(n.wakes),
	}
	for key, fields := range n.hashes {
		c.hashes[key] = maps.Clone(fields)
	}
	for key, members := range n.zsets {
		c.zsets[key] = maps.Clone(members)
	}
	return c
}

// AppendState appends the state at now, in microseconds since 1970, to b.
// Two nodes that append the same bytes behave alike from their nows on, as
// far as their clocks' absolute values do not matter.
func (n *Node) AppendState(b []byte, now int64) []byte {
	b = appendText(b, n.Incarnation())
	for _, key := range slices.Sorted(maps.Keys(n.strings)) {
		v := n.strings[key]
		if v.over(now) {
			continue
		}
		b = appendText(append(b, 's'), key)
		b = appendText(b, v.Text)
		b = strconv.AppendInt(b, v.left(now), 10)
	}
	n.sweepSets(now)
	for _, key := range slices.Sorted(maps.Keys(n.hashes)) {
		b = n.appendEnd(appendText(append(b, 'h'), key), key, now)
		for _, field := range slices.Sorted(maps.Keys(n.hashes[key])) {
			b = appendText(append(b, 'f'), field)
			b = appendText(b, n.hashes[key][field])
		}
	}
	for _, key := range slices.Sorted(maps.Keys(n.zsets)) {
		b = n.appendEnd(appendText(append(b, 'z'), key), key, now)
		for _, member := range slices.Sorted(maps.Keys(n.zsets[key])) {
			b = appendText(append(b, 'm'), member)
			b = strconv.AppendUint(b, n.zsets[key][member], 10)
		}
	}
	return b
}

// appendEnd appends the time that the hash or zset has left.
func (n *Node) appendEnd(b []byte, key string, now int64) []byte {
	return strconv.AppendInt(b, n.left(key, now), 10)
}

// sweepSets deletes the hashes and zsets that have expired.
func (n *Node) sweepSets(now int64) {
	for key := range n.ends {
		n.expire(key, now)
	}
}

// expire deletes a hash or zset if it has expired.
func (n *Node) expire(key string, now int64) {
	if (Value{Expires: n.ends[key]}).over(now) {
		n.Delete(key)
	}
}

func appendText(b []byte, s string) []byte {
	b = strconv.AppendInt(b, int64(len(s)), 10)
	return append(append(b, ':'), s...)
}

func (v Value) over(now int64) bool { return v.Expires != 0 && now/1000 > v.Expires }

// left is the remaining time in milliseconds, -1 for no end.
func (v Value) left(now int64) int64 {
	if v.Expires == 0 {
		return -1
	}
	return v.Expires - now/1000
}

// get reads a string as a server does: what has expired is deleted, so that
// it stays away even if the clock then goes back.
func (n *Node) get(key string, now int64) (Value, bool) {
	v, ok := n.strings[key]
	if ok && v.over(now) {
		delete(n.strings, key)
		return Value{}, false
	}
	return v, ok
}

// holdsSet reports whether the key holds something that is no string.
func (n *Node) holdsSet(key string) bool { return len(n.hashes[key]) > 0 || len(n.zsets[key]) > 0 }

// exists reports whether anything is stored under key.
func (n *Node) exists(key string, now int64) bool {
	n.expire(key, now)
	_, isString := n.get(key, now)
	return isString || n.holdsSet(key)
}

// left is the remaining time of a key of any type, as Value.left.
func (n *Node) left(key string, now int64) int64 {
	return Value{Expires: max(n.strings[key].Expires, n.ends[key])}.left(now)
}

// fitsZset reports whether nothing but a sorted set is stored under key.
func (n *Node) fitsZset(key string, now int64) bool {
	return !n.exists(key, now) || len(n.zsets[key]) > 0
}

// Get returns the string stored under key at now, in microseconds since 1970.
func (n *Node) Get(key string, now int64) (Value, bool) { return n.get(key, now) }

// Field returns a field of the hash stored under key.
func (n *Node) Field(key, field string) (string, bool) {
	text, ok := n.hashes[key][field]
	return text, ok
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

// End returns the millisecond since 1970 after which a hash or sorted set is gone; 0
// for never.
func (n *Node) End(key string) int64 { return n.ends[key] }

// SetEnd has a hash or sorted set that exists end after the given millisecond since
// 1970.
func (n *Node) SetEnd(key string, ms int64) {
	if n.holdsSet(key) {
		n.ends[key] = ms
	}
}

// Score is the score of a member of the sorted set stored under key, 0 if it is none.
func (n *Node) Score(key, member string) uint64 { return n.zsets[key][member] }

// members reads a sorted set as a server does. The caller must not change it.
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
		n.unorder(key, member)
		n.orders[key] = slices.Insert(n.orders[key], n.rank(key, member, score), member)
	}
	n.zsets[key][member] = score
}

// deleteMember removes a member of a sorted set, and with the last one the set. It reports
// whether the member was there.
func (n *Node) deleteMember(key, member string) bool {
	if _, among := n.zsets[key][member]; !among {
		return false
	}
	n.unorder(key, member)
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

// unorder takes a member out of the order of its set.
func (n *Node) unorder(key, member string) {
	if score, among := n.zsets[key][member]; among && n.orders[key] != nil {
		i := n.rank(key, member, score)
		n.orders[key] = slices.Delete(n.orders[key], i, i+1)
	}
}

// ordered are the members of a sorted set, in order. The slice is good until the set changes.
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

// rank is how many members of a sorted set come before one with that score.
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

// Listen says whether the client hears what is published to it.
func (n *Node) Listen(client string, on bool) {
	if on {
		n.listening[client] = true
	} else {
		delete(n.listening, client)
	}
}

// TakeWakes returns what was published since it was called last.
func (n *Node) TakeWakes() []protocol.Wake {
	wakes := n.wakes
	n.wakes = nil
	return wakes
}

// Keys are the keys that are stored at now, in microseconds since 1970, in order.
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
	delete(n.ends, key)
	delete(n.orders, key)
}

// Flush removes all data; the process goes on.
func (n *Node) Flush() {
	clear(n.strings)
	clear(n.hashes)
	clear(n.zsets)
	clear(n.ends)
	clear(n.orders)
}

// Restore puts the data of was, an earlier state, in place of what the process
// has.
func (n *Node) Restore(was *Node) {
	c := was.Clone()
	n.strings = c.strings
	n.hashes = c.hashes
	n.zsets = c.zsets
	n.ends = c.ends
	clear(n.orders)
}

// Sweep deletes what has expired at now, in microseconds since 1970, as a
// server does in the background. It matters where the clock goes back
// afterwards.
func (n *Node) Sweep(now int64) {
	maps.DeleteFunc(n.strings, func(_ string, v Value) bool { return v.over(now) })
	n.sweepSets(now)
}
