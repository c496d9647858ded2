package nodemodel

import (
	"example.com/redlock/internal/redis/guard"
	"example.com/redlock/internal/redis/protocol"
)

// Hello answers a client's handshake at now, the node's clock in microseconds since 1970.
func (n *Node) Hello(h protocol.Hello, now int64) protocol.HelloReply {
	reply, _ := guard.Hello(n.Store(h.Keys, now), h)
	return reply
}

// Watch records how long a client has watched a quarantine, and may lift it.
func (n *Node) Watch(w protocol.Watch, now int64) protocol.WatchReply {
	reply, _ := guard.Watch(n.Store(w.Keys, now), w)
	return reply
}

// Tokens returns the largest number issued for any name.
func (n *Node) Tokens(t protocol.Tokens, now int64) protocol.TokensReply {
	reply, _ := guard.Tokens(n.Store(t.Keys, now), t)
	return reply
}

// Configure changes the node's configuration, which starts a quarantine.
func (n *Node) Configure(c protocol.Configure, now int64) protocol.ConfigureReply {
	reply, _ := guard.Configure(n.Store(c.Keys, now), c)
	return reply
}

// Store returns the node at now as package guard uses it. The store never fails.
func (n *Node) Store(keys protocol.Keyspace, now int64) guard.Store { return guardStore{n, keys, now} }

// guardStore mirrors state.lua and swap.lua.
type guardStore struct {
	node *Node
	keys protocol.Keyspace
	now  int64
}

func (s guardStore) Read() (guard.Node, error) {
	counters := s.node.zsets[s.keys.Counters()]
	read := guard.Node{
		Process: s.node.process.describe(), Time: s.now,
		CountersWrongType: len(counters) == 0 && s.node.exists(s.keys.Counters(), s.now),
	}
	for _, slot := range read.Strings(s.keys) {
		*slot.Text = s.text(slot.Name)
	}
	quarantine := s.node.hashes[s.keys.Quarantine()]
	for _, slot := range read.Quarantine.Fields() {
		*slot.Text = quarantine[slot.Name]
	}
	for _, counter := range counters {
		if counter <= guard.MaxCounter {
			read.Counter = max(read.Counter, counter)
		}
	}
	for field, text := range s.node.hashes[s.keys.CountersV1()] {
		read.CountersV1.Exists = true
		if number, ok := protocol.ParseNumber(text); ok && field != "since" && number <= guard.MaxCounter {
			read.CountersV1.Highest = max(read.CountersV1.Highest, number)
		}
	}
	return read, nil
}

func (s guardStore) text(key string) string {
	v, _ := s.node.Get(key, s.now)
	return v.Text
}

// BackOff does not wait, because the model has no clock of its own.
func (guardStore) BackOff(int) {}

func (s guardStore) Swap(old, next guard.State) (bool, error) {
	for _, slot := range old.Strings(s.keys) {
		if s.text(slot.Name) != *slot.Text {
			return false, nil
		}
	}
	for _, slot := range next.Strings(s.keys) {
		switch *slot.Text {
		case s.text(slot.Name):
		case "":
			s.node.Delete(slot.Name)
		default:
			s.node.Set(slot.Name, Value{Text: *slot.Text})
		}
	}
	if next.Quarantine != old.Quarantine {
		s.setQuarantine(next.Quarantine)
	}
	if next.CountersV1 != old.CountersV1 {
		s.node.Delete(s.keys.CountersV1())
		s.node.Delete(s.keys.WaitingV1())
	}
	return true, nil
}

func (s guardStore) setQuarantine(q guard.Quarantine) {
	key := s.keys.Quarantine()
	stored := s.node.hashes[key]
	reported, _ := protocol.ParseNumber(q.Credit)
	if credit, ok := protocol.ParseNumber(stored["credit"]); ok && q.Nonce != "" && stored["nonce"] == q.Nonce && credit > reported {
		q.Credit = stored["credit"]
	}
	s.node.Delete(key)
	for _, slot := range q.Fields() {
		if *slot.Text != "" {
			s.node.SetField(key, slot.Name, *slot.Text)
		}
	}
}
