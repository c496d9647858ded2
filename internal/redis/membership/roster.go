// Package membership knows which nodes of a client may vote, and why the others may not.
// Package quorum, which takes locks, and package operator judge nodes by these same rules.
//
// judge.go accepts or refuses the answer to a hello. It draws on fitness.go for the server's
// settings, on epoch.go and former.go for its configuration, and on durable.go for its disk.
// quarantine.go says how long a node is out, lift.go ends that, and quarantine_error.go words it.
//
// The package keeps no timers and knows no leases. Only functions with a context ask nodes.
package membership

import (
	"crypto/rand"
	"encoding/hex"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/option"
)

const (
	// RequestTimeout bounds one question to a node: dialling, a TLS handshake, a read and a change.
	RequestTimeout = 2 * time.Second
)

// Roster is the nodes of one client, and what they have shown of their configuration.
// The exported fields do not change after the first use.
type Roster struct {
	Keys protocol.Keyspace
	Conf protocol.Conf
	// These are as in quorum.Config.
	Cluster     string
	MaxTTL      time.Duration
	DriftRate   float64
	CounterOnly bool
	BestEffort  bool
	Logger      *slog.Logger

	Members []*Member

	// longestNeed is the longest quarantine, in milliseconds, that a change of configuration
	// has asked a node of ours for.
	longestNeed atomic.Int64
	// ownConf is our configuration as nodes have shown it: that of the highest epoch.
	ownConf atomic.Pointer[protocol.Conf]
	// newerConf is the configuration of the highest epoch that is not ours, and was newer
	// than ours when a node showed it.
	newerConf atomic.Pointer[mismatchError]

	mu sync.Mutex // guards the voter of each member
}

// Member is one node of a Roster.
type Member struct {
	Node  Node
	Index int // in Roster.Members

	roster  *Roster
	recheck func()
	// otherConf is the node's configuration, if it is not ours.
	otherConf atomic.Pointer[protocol.Conf]
	// voter is whom the node counts for, empty if that is not known.
	voter string
}

// Add makes n a member. The roster calls recheck, in a goroutine of its own, when the
// address of n may lead to another server by now.
func (ro *Roster) Add(n Node, recheck func()) *Member {
	m := &Member{Node: n, Index: len(ro.Members), roster: ro, recheck: recheck}
	ro.Members = append(ro.Members, m)
	return m
}

// NewHello returns this client's introduction.
func (ro *Roster) NewHello(intent protocol.Intent) protocol.Hello {
	return protocol.Hello{Keys: ro.Keys, Conf: ro.Conf, Intent: intent, BestEffort: ro.BestEffort, Nonce: NewNonce()}
}

// CheckName reports whether name can be locked.
func (ro *Roster) CheckName(name string) error {
	switch err := option.CheckName(name); {
	case err != nil:
		return err
	case strings.HasPrefix(name, ro.Keys.Namespace+":"):
		return backend.BadOption("name %q begins with the namespace %q", name, ro.Keys.Namespace)
	}
	return nil
}

// NewID returns a fresh attempt id: 128 random bits, as 32 hexadecimal digits.
func NewID() string {
	var raw [16]byte
	_, _ = rand.Read(raw[:]) // never fails (crypto/rand since Go 1.24)
	return hex.EncodeToString(raw[:])
}

// NewNonce returns a name for a quarantine.
func NewNonce() string { return NewID()[:16] }
