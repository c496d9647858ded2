package client

import (
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

// Config is what all attempts of a client have in common.
type Config struct {
	// Client names the process to the nodes: 32 random hexadecimal digits.
	Client        string
	Keys          protocol.Keyspace
	Nodes, Quorum int
	Drift         monotime.Drift
	MaxTTL        time.Duration
	// NodeTimeout is after how long a node is silent. Zero follows the TTL and the nodes.
	NodeTimeout time.Duration
	// ConnectWait is for how long a caller goes on while no quorum answers.
	ConnectWait time.Duration
	// BestEffort takes the vote of a node whatever it may have forgotten, and watches no clocks.
	BestEffort bool
	// InCluster tells that the nodes are slots of a Redis Cluster. A failover takes all down for a moment.
	InCluster bool
}

// spare is how many nodes a quorum can do without.
func (c *Config) spare() int { return c.Nodes - c.Quorum }

// Request is what a caller wants.
type Request struct {
	Name, Owner string
	// ID is the id of the first round: 32 random hexadecimal digits. The ids of later rounds
	// and the lengths of pauses are derived from it.
	ID string
	// FormerID is the id of a lease that is to be taken over.
	FormerID string
	// MinValidity is how much of the TTL must be left when a round is won. It is positive.
	TTL, MinValidity time.Duration
	// MaxAttempts bounds the rounds, 0 for no bound.
	MaxAttempts int
	Mode        protocol.Mode
	// NoWait gives up if somebody holds the name. NoRenew extends only when asked to.
	NoWait, NoRenew bool
	// Watched tells that the caller wants to know its position in line.
	Watched bool
}
