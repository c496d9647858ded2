// Package guard has the rules by which a node's guard changes: when a quarantine begins and
// ends, and how a node gets another configuration or protocol.
//
// A script must not ask who the server is, so the client decides. It reads the node, works out
// the next state, and stores that unless somebody else was faster. The server may restart
// between the read and the write. That is safe, because the new guard names the life that was
// read: the next reader sees that it is over.
//
// The package has no clock, randomness or I/O of its own.
package guard

import (
	"cmp"

	"example.com/redlock/internal/redis/protocol"
)

// Store is the keys of one namespace on one node.
type Store interface {
	// Read returns the data of one instant, and the process that had them.
	Read() (Node, error)
	// Swap stores next in one step if the node still has old, and reports whether it did.
	//
	// Quarantine is not compared, so that clients who report credit hold up nobody. If its nonce
	// stays the same, the larger credit is kept. CountersV1 is not compared either.
	// If it becomes zero, the keys of protocol 1 are deleted.
	Swap(old, next State) (bool, error)
}

// Node is the result of one read of a node.
type Node struct {
	State
	Process Process
	// Time is the node's clock in microseconds since 1970.
	Time int64
	// Counter is the largest counter up to MaxCounter.
	Counter uint64
	// Spoiled is true if the key of the counters holds another type.
	Spoiled bool
}

// MaxCounter is the largest counter that operations accept. A larger one is no token.
const MaxCounter = protocol.MaxExact - 2

// State is the data that a node stores about itself. An empty string stands for a missing key or field.
type State struct {
	Guard string
	// Durable marks a node that forgets nothing when it restarts.
	Durable string
	// ByClock marks a floor that rests on a clock.
	ByClock string
	// Record is the clients' record of the node's clock.
	Record string
	// Note describes the process as it was when the guard was last checked.
	Note string
	// Evictions is the record of the keys that the process had evicted by then.
	Evictions string
	// Term is the last one in which sentinels have named the server, if they have.
	Term string
	// History is the record of changes of configuration.
	History string
	// BestEffort is the protocol.BestEffortUse of a node without a configuration.
	BestEffort string
	// Adopted is a time in microseconds. No lease from before the node had a configuration has a larger token.
	Adopted string
	// Stamp is the nonce of a quarantine, a space, and what clocks showed during it.
	Stamp      string
	Quarantine Quarantine
	CountersV1 CountersV1
}

// Quarantine is the hash that describes a quarantine.
type Quarantine struct {
	Nonce string
	// Credit is how many milliseconds clients have watched.
	Credit string
	// Need is how many milliseconds a change of configuration asks for.
	Need string
	// Kept marks counters that have forgotten nothing.
	Kept string
	// Was is the configuration before the node was fenced.
	Was string
}

// CountersV1 sums up the counters of protocol 1.
type CountersV1 struct {
	Exists  bool
	Highest uint64
	ByClock bool
}

// Slot is a part of a State, and the name of the key or field that stores it.
type Slot struct {
	Name string
	Text *string
}

// Strings returns the parts that are keys of their own, the guard first.
func (s *State) Strings(k protocol.Keyspace) []Slot {
	return []Slot{
		{k.Guard(), &s.Guard}, {k.Durable(), &s.Durable}, {k.ByClock(), &s.ByClock},
		{k.Clock(), &s.Record}, {k.Process(), &s.Note}, {k.Evictions(), &s.Evictions}, {k.Stamp(), &s.Stamp},
		{k.Term(), &s.Term}, {k.History(), &s.History}, {k.BestEffort(), &s.BestEffort}, {k.Adopted(), &s.Adopted},
	}
}

// Fields returns the fields of the hash, nonce and credit first.
func (q *Quarantine) Fields() []Slot {
	return []Slot{{"nonce", &q.Nonce}, {"credit", &q.Credit}, {"need", &q.Need}, {"kept", &q.Kept}, {"was", &q.Was}}
}

// update applies a rule to the node, and again for as long as others change it in between.
// After an error the reply is the one for the change that failed.
func update[R any](s Store, rule func(*Node) R) (reply R, err error) {
	for {
		n, err := s.Read()
		if err != nil {
			var none R
			return none, err
		}
		old := n.State
		reply = rule(&n)
		if n.State == old {
			return reply, nil
		}
		if done, err := s.Swap(old, n.State); done || err != nil {
			return reply, err
		}
	}
}

// view is a node's guard as it is to be understood.
type view struct {
	protocol.Guard
	// text is the whole guard. It is empty for a blank node.
	text string
	// known is true if the guard is one of this protocol.
	known bool
	// dataIntact is true if the process still has the data that the guard was written for.
	dataIntact bool
	// evicted is true if only evicted keys speak against that.
	evicted bool
}

// view reads the guard. A life that was only renamed appears under its present name.
func (n *Node) view() view {
	if g, ok := protocol.ParseGuard(n.Guard); ok {
		sameData := n.Process.hasDataOf(g.Life, parseNote(n.Note))
		if sameData {
			g.Life = n.Process.ReplID
		}
		sameData = sameData && !n.wasReelected()
		evicted := sameData && n.evicted()
		return view{Guard: g, text: g.String(), known: true, dataIntact: sameData && !evicted, evicted: evicted}
	}
	v1, ok := protocol.ParseGuardV1(n.Guard)
	v1WithoutConf := ok && v1.Conf == protocol.NoConf
	if n.Guard == "" || v1WithoutConf {
		return view{Guard: protocol.Guard{Conf: protocol.NoConf, Floor: n.CountersV1.Highest}}
	}
	return view{Guard: protocol.Guard{Conf: protocol.NoConf}, text: n.Guard}
}

// wasReelected reports whether sentinels have had another master since the guard was last checked.
// The server itself does not show that, if it was named again before it ever became a replica.
// Without a stored term, only the first will do.
func (n *Node) wasReelected() bool {
	return n.Process.Term != "" && cmp.Or(n.Term, "0") != n.Process.Term
}

// foreign reports whether the guard was written by somebody else, or in another protocol.
func (v view) foreign() bool { return !v.known && v.text != "" }

// blank reports whether the node has no configuration, in quarantine or not.
func (v view) blank() bool { return v.Conf == protocol.NoConf && !v.foreign() }

// setGuard stores a guard that names the present life, and notes the process beside it.
func (n *Node) setGuard(g protocol.Guard, log logState) {
	g.Floor = min(g.Floor, protocol.MaxExact-1) // nobody could read a larger one
	if g.Conf != protocol.NoConf && n.view().blank() {
		n.adopt()
	}
	n.recordEvictions(g.Nonce)
	n.Term = cmp.Or(n.Process.Term, n.Term)
	if n.stamp(g.Nonce) == "" {
		n.Stamp = ""
	}
	n.Guard = g.String()
	n.Note = n.Process.note(log).String()
	n.CountersV1 = CountersV1{}
}

// countersIntact reports whether the counters have forgotten nothing.
func (n *Node) countersIntact(v view) bool {
	if !v.dataIntact {
		return false
	}
	return v.Nonce == "" || n.Quarantine.Kept != ""
}

// highest is the largest number that the node may have given out.
func (n *Node) highest(v view) uint64 { return max(n.Counter, v.Floor) }

// formatFlag is how a boolean is stored.
func formatFlag(set bool) string {
	if set {
		return "1"
	}
	return ""
}

// parseMillis reads a stored duration. Anything else counts as 0.
func parseMillis(text string) int64 {
	if number, ok := protocol.ParseNumber(text); ok {
		return int64(number)
	}
	return 0
}
