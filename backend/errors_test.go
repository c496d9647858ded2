package backend_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
)

func TestAnErrorGivesEachCauseOnce(t *testing.T) {
	replica := &backend.UnfitError{Reason: backend.UnfitReplica, Text: "server is a replica"}
	for want, c := range map[string]struct{ reason, atNodes error }{
		"server not usable: server is a replica (a, b failed)": {replica, replica},
		"context deadline exceeded: 1 of 3 nodes granted, need 2 (a, b failed, context deadline exceeded)": {
			context.DeadlineExceeded, context.DeadlineExceeded,
		},
	} {
		err := &backend.QuorumError{Op: "acquire", Need: 2, Reasons: []error{c.reason}, Votes: []backend.Vote{
			{Node: "a", Outcome: backend.OutcomeFailed, Err: c.atNodes},
			{Node: "b", Outcome: backend.OutcomeFailed, Err: c.atNodes},
			{Node: "c", Outcome: backend.OutcomeGranted},
		}}
		if got := err.Error(); got != "redlock: acquire: "+want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// The name of a Sentinel master or a Cluster slot does not say which server has failed.
func TestAnErrorDropsOnlyAddressesThatTheNodesNameRepeats(t *testing.T) {
	refused := func(address net.Addr) error {
		return &net.OpError{Op: "dial", Net: address.Network(), Addr: address, Err: errors.New("connect: connection refused")}
	}
	unknown := func(host string) error {
		return &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Name: host, Server: "10.96.0.10:53", Err: "no such host"}}
	}
	server := &net.TCPAddr{IP: net.IPv4(10, 0, 0, 5), Port: 6379}
	onWindows := &net.OpError{Op: "dial", Net: "tcp", Addr: server, Err: errors.New("connectex: No connection could be made")}
	socket := &net.UnixAddr{Net: "unix", Name: "/run/redis.sock"}
	for want, atNodes := range map[string]map[string]error{
		"(all 2 nodes failed, connection refused)":               {"a:6379/0": refused(server), "/run/redis.sock/0": refused(socket)},
		"(all 2 nodes failed, lookup: no such host)":             {"a:6379/0": unknown("a"), "b:6379/0": unknown("b")},
		"(mymaster/0 failed, 10.0.0.5:6379: connection refused)": {"mymaster/0": refused(server)},
		"(slot:1000 failed, 10.0.0.5:6379: connection refused)":  {"slot:1000": refused(server)},
		"(redis/0 failed, lookup redis: no such host)":           {"redis/0": unknown("redis")},
		"(a:6379/0 failed, No connection could be made)":         {"a:6379/0": onWindows},
	} {
		err := &backend.QuorumError{Op: "acquire", Need: len(atNodes), Reasons: []error{lockerr.ErrNoQuorum}}
		for node, cause := range atNodes {
			err.Votes = append(err.Votes, backend.Vote{Node: node, Outcome: backend.OutcomeFailed, Err: cause})
		}
		if !strings.HasSuffix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
