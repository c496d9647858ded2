package membership

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// Unfit returns the first reason in a hello's reply why the server cannot be a node, or nil. Each
// of the checks below returns nil for a server that passes.
func (ro *Roster) Unfit(r protocol.HelloReply) error {
	e := ro.Replica(r)
	if !ro.BestEffort { // a best-effort hello reads only the server's role
		e = cmp.Or(Misplaced(r), e, Evicts(r), NotAsMarked(r))
	}
	if e != nil {
		return e
	}
	return nil
}

// unfit returns an UnfitError with a formatted text.
func unfit(reason backend.UnfitReason, format string, args ...any) *backend.UnfitError {
	return &backend.UnfitError{Reason: reason, Text: fmt.Sprintf(format, args...)}
}

// Misplaced refuses a server that runs in another mode than its URL says.
func Misplaced(r protocol.HelloReply) *backend.UnfitError {
	want := "standalone"
	if r.Placement == protocol.InCluster {
		want = "cluster"
	}
	if r.Mode != want {
		return wrongMode(r.Mode)
	}
	return nil
}

// wrongMode returns the error for a server that runs in mode, but should not.
func wrongMode(mode string) *backend.UnfitError {
	return unfit(backend.UnfitMode, "server runs in %s mode", mode)
}

// Replica refuses a server that is not a master. The error names its master, if that is known.
func (ro *Roster) Replica(r protocol.HelloReply) *backend.UnfitError {
	if r.Role == "master" {
		return nil
	}
	if r.Master == "" {
		return unfit(backend.UnfitReplica, "server is a replica")
	}
	if m := ro.memberAt(r.Master); m != nil {
		e := unfit(backend.UnfitReplica, "server is a replica of %s, which is a node itself", m.Node.Name())
		e.Other = m.Node.Name()
		return e
	}
	e := unfit(backend.UnfitReplica, "server is a replica of %s", r.Master)
	e.Other = r.Master
	return e
}

// memberAt returns the member with the address host:port, as INFO writes it, or nil.
func (ro *Roster) memberAt(address string) *Member {
	for _, m := range ro.Members {
		named, _, _ := strings.Cut(m.Node.Name(), "/")
		if host, port, err := net.SplitHostPort(named); err == nil && host+":"+port == address {
			return m
		}
	}
	return nil
}

// Evicts refuses a server that keeps evicting keys, so that its quarantine would never end.
func Evicts(r protocol.HelloReply) *backend.UnfitError {
	if r.Eviction == protocol.Evicting {
		return unfit(backend.UnfitEviction, "server keeps evicting keys (maxmemory-policy is %s); %s", r.Memory.Policy, OrBestEffort)
	}
	return nil
}

// NotAsMarked refuses a node that is marked as durable, and cannot be.
func NotAsMarked(r protocol.HelloReply) *backend.UnfitError {
	if !r.Durable {
		return nil
	}
	return cmp.Or(NeverDurable(r), unlogged(r))
}

// NeverDurable refuses the durable mark for a server that may lose keys however it writes its log.
func NeverDurable(r protocol.HelloReply) *backend.UnfitError {
	switch {
	case r.Placement != protocol.AtAddress:
		return unfit(backend.UnfitPersistence, "behind Sentinel or in a cluster a server cannot be durable, because a replica may replace it")
	case r.Memory.MayEvict(): // a restart resets its count of evicted keys
		return unfit(backend.UnfitEviction, "a durable server must not evict, but maxmemory-policy is %s", r.Memory.Policy)
	}
	return nil
}

// unlogged refuses a durable node that writes no log. After a restart it would vote at once, and
// nothing would show that its log lacks the leases that it granted meanwhile.
func unlogged(r protocol.HelloReply) *backend.UnfitError {
	if r.Unlogged {
		return unfit(backend.UnfitPersistence, "marked as durable, but the AOF is off; it grants locks again when it has "+
			"written all its data to a new AOF, so change its configuration file, and in redis-cli, run: CONFIG SET appendonly yes")
	}
	return nil
}

// FarAhead refuses a server that may have expired both a live lease and its trace. It is not part of Unfit, because
// clients must still record such a clock, so that its correction begins a quarantine.
func (ro *Roster) FarAhead(r protocol.HelloReply) error {
	theirs, ours := time.UnixMicro(r.Time).UTC(), time.UnixMilli(ro.Clocks().Wall).UTC()
	if ro.BestEffort || theirs.Sub(ours) <= client.MaxClockLead {
		return nil
	}
	// The text has no time of day, because clients log a refusal whenever its text changes.
	return unfit(backend.UnfitClock, "the server's clock (%s) is %.0f hours ahead of this machine's (%s), so held locks may have "+
		"expired there; correct the clock that is wrong", theirs.Format(time.DateOnly), theirs.Sub(ours).Hours(), ours.Format(time.DateOnly))
}

// SameServer returns the error for a node that is the same server as the node named as.
func SameServer(as string) *backend.UnfitError {
	e := unfit(backend.UnfitSameServer, "it is the same server as %s", as)
	e.Other = as
	return e
}

// SeveralServers returns the error for an address that several servers share.
func SeveralServers() *backend.UnfitError {
	return unfit(backend.UnfitSeveralServers, "its address leads to several servers, and each would grant locks separately")
}

// NotPermitted returns the error for a server at which the user lacks a right.
func NotPermitted(err error) *backend.UnfitError {
	return &backend.UnfitError{Reason: backend.UnfitPermission, Err: err}
}
