package quorum

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
)

const (
	// fitnessEvery is how often a node that is used is asked whether it is still
	// fit to vote: what makes it unfit, such as CONFIG SET, cuts no connection.
	fitnessEvery = 10 * time.Second
	// minVersion is the first with PEXPIRE … GT.
	minVersion = 7
)

// unfit returns what the node's own words have against its vote, or nil.
func (b *Backend) unfit(r protocol.HelloReply) error {
	for _, e := range []*backend.UnfitError{tooOld(r.Version), wrongMode(r.Mode), b.replica(r), evicts(r), unlogged(r)} {
		if e != nil {
			return e
		}
	}
	return nil
}

func unfit(reason backend.UnfitReason, format string, args ...any) *backend.UnfitError {
	return &backend.UnfitError{Reason: reason, Text: fmt.Sprintf(format, args...)}
}

func tooOld(version string) *backend.UnfitError {
	major, _, _ := strings.Cut(version, ".")
	if v, err := strconv.Atoi(major); err != nil || v < minVersion {
		return unfit(backend.UnfitVersion, "server version %q is too old: a node needs Redis %d.0 or later, or Valkey", version, minVersion)
	}
	return nil
}

func wrongMode(mode string) *backend.UnfitError {
	if mode != "standalone" {
		return unfit(backend.UnfitMode, "server runs in %s mode", mode)
	}
	return nil
}

func (b *Backend) replica(r protocol.HelloReply) *backend.UnfitError {
	if r.Role == "master" {
		return nil
	}
	if p := b.listed(r.Master); p != nil {
		e := unfit(backend.UnfitReplica, "server is a replica of %s, which is a node itself", p.node.Name())
		e.Other = p.node.Name()
		return e
	}
	e := unfit(backend.UnfitReplica, "server is a replica of %s", r.Master)
	e.Other = r.Master
	return e
}

// listed returns the node with the address host:port, as INFO writes it, or nil.
func (b *Backend) listed(address string) *peer {
	for _, p := range b.peers {
		named, _, _ := strings.Cut(p.node.Name(), "/")
		if host, port, err := net.SplitHostPort(named); err == nil && host+":"+port == address {
			return p
		}
	}
	return nil
}

func evicts(r protocol.HelloReply) *backend.UnfitError {
	if r.MaxMemory > 0 && r.MaxMemoryPolicy != "noeviction" {
		return unfit(backend.UnfitEviction, "server may evict leases: maxmemory-policy is %s", r.MaxMemoryPolicy)
	}
	return nil
}

// unlogged is about a durable node without a log. After a restart it would vote at once,
// and nothing would tell that the log lacks what was granted meanwhile.
func unlogged(r protocol.HelloReply) *backend.UnfitError {
	if r.Unlogged {
		return unfit(backend.UnfitPersistence, "marked as durable, but writes no log: set appendonly yes, and it votes when the first rewrite has ended")
	}
	return nil
}

func sameServer(as string) *backend.UnfitError {
	e := unfit(backend.UnfitSameServer, "it is the same server as %s", as)
	e.Other = as
	return e
}

func severalServers() *backend.UnfitError {
	return unfit(backend.UnfitSeveralServers, "its address leads to several servers, and each would vote for itself")
}

func notPermitted(err error) *backend.UnfitError {
	return &backend.UnfitError{Reason: backend.UnfitPermission, Err: err}
}
