// Package redisurl parses the URL of a Redis server, a master behind Sentinel or a Redis Cluster.
// [Parse] accepts the forms that redisnode.Open documents and those of other Redis clients, and
// returns the addresses, credentials and TLS settings as a [URL]. It does no I/O, and its errors never
// contain a password.
package redisurl

import "crypto/tls"

// URL holds the addresses and credentials of a parsed URL.
type URL struct {
	Name           string // identifies the node, without credentials
	Network        string // as for net.Dial
	Address        string // empty if there are Hosts
	User, Password string
	DB             int
	TLS            *tls.Config // nil without TLS; with Hosts, it is not yet bound to a host name

	Hosts                          []string // host:port of the sentinels or of the cluster's seeds; nil for a server at one address
	Master                         string   // the name that sentinels know the master by; empty without Sentinel
	SentinelUser, SentinelPassword string
	Slots                          []int // the three hash slots of a cluster; nil without a cluster
}

// Kind says what the address in a URL leads to.
type Kind int

// The kinds of URL.
const (
	Server Kind = iota
	Sentinel
	Cluster
	unixSocket
)
