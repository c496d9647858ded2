package client

import (
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

// Instant is a point on the clock that the host passes in. Zero means never.
type Instant = monotime.Instant

// Majority is the smallest quorum of n nodes: any two quorums share a node.
func Majority(n int) int { return n/2 + 1 }

// Config is what all attempts of a client have in common.
type Config struct {
	// Client identifies the process to the nodes: 32 random hexadecimal digits.
	Client        string
	Keys          protocol.Keyspace
	Nodes, Quorum int
	Drift         monotime.Drift
	MaxTTL        time.Duration
	// NodeTimeout is how long a node may take to answer. If it is zero, the timeout follows the
	// TTL and the measured round trips.
	NodeTimeout time.Duration
	// ConnectWait is how long a caller keeps trying while no quorum answers.
	ConnectWait time.Duration
	// FailFast makes a caller give up once it is known that no quorum can vote: see failfast.go.
	FailFast bool
	// BestEffort counts a node's vote even if the node may have lost leases, and disables the clock checks.
	BestEffort bool
	// InCluster is true if the nodes are slots of a Redis Cluster, where a failover takes all of
	// them down for a moment.
	InCluster bool
	// CheckTransitions makes an attempt panic at a change of phase that phase.go does not list.
	// The tests, the simulator and the explorer set it.
	CheckTransitions bool
	// NoTidying keeps Tidy out of the batches, because it multiplies the explorer's states. Only tests set it.
	NoTidying bool
}

// spare is the number of nodes that a quorum can do without. Any set of more nodes than this
// shares a node with every quorum.
func (c *Config) spare() int { return c.Nodes - c.Quorum }

// Request is what a caller wants.
type Request struct {
	Name, Owner string
	// ID is the id of the first round: 32 random hexadecimal digits. The ids of later rounds
	// and the lengths of back-offs are derived from it.
	ID string
	// HandleID is the id of the lease that a takeover continues. It is empty for a new lease.
	HandleID string
	TTL      time.Duration
	// MinValidity is how much of the TTL must be left when a round is won. It is positive.
	MinValidity time.Duration
	// MaxAttempts limits the rounds. Zero means no limit.
	MaxAttempts int
	Mode        protocol.Mode
	// NoWait gives up if the lock is held.
	NoWait bool
	// NoRenew extends the lease only when the caller asks for it.
	NoRenew bool
	// Watched is true if the caller wants to know its position in the queue.
	Watched bool
}

func (r *Request) isTakeover() bool { return r.HandleID != "" }
