package nodemodel

import (
	"maps"
	"slices"
	"strings"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/glob"
)

// Scan returns a page of the names of leases at now, in microseconds since
// 1970. The cursor is the key at which the next page begins.
func (n *Node) Scan(s protocol.Scan, now int64) protocol.ScanReply {
	if s.Kept {
		return n.scanKept(s, now)
	}
	keys := slices.Collect(maps.Keys(n.hashes))
	keys = slices.AppendSeq(keys, maps.Keys(n.strings))
	keys = slices.AppendSeq(keys, maps.Keys(n.zsets))
	slices.Sort(keys)
	first, _ := slices.BinarySearch(keys, s.Cursor)
	keys = keys[first:]
	var reply protocol.ScanReply
	if len(keys) > s.Count {
		reply.Next = keys[s.Count]
		keys = keys[:s.Count]
	}
	pattern, err := glob.Parse(s.Pattern)
	if err != nil {
		return reply
	}
	for _, key := range keys {
		name, ok := s.Keys.Name(key)
		if ok && pattern.Match(name) && n.mayBeLease(s.Keys, key, now) {
			reply.Names = append(reply.Names, name)
		}
	}
	return reply
}

func (n *Node) mayBeLease(keys protocol.Keyspace, key string, now int64) bool {
	value, ok := n.Get(key, now)
	if !keys.Plain {
		return n.exists(key, now)
	}
	return ok && beginsAsLease(value.Text)
}

// beginsAsLease checks only a prefix, because an application's value may be long: see leases.lua.
func beginsAsLease(text string) bool {
	text = strings.TrimPrefix(text, brokenPrefix)
	if text == protocol.SharedHolder || text == protocol.SharedHolderV1 {
		return true
	}
	return len(text) > 33 && strings.Trim(text[:32], "0123456789abcdef") == "" && text[32] == ':' &&
		'0' <= text[33] && text[33] <= '9'
}
