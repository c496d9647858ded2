package redisnode

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"example.com/redlock/internal/redis/protocol"
)

func TestTheRemedyForTooFewSentinels(t *testing.T) {
	const none, list, reset, restart, grant = "", "list all sentinels", "SENTINEL RESET m", "restart this client", peersRule
	for name, tt := range map[string]struct {
		sentinelTally
		remedy string
	}{
		"two of three":                  {sentinelTally{known: 3, agreeing: 2, reachable: 2, addresses: 1, mostAlive: 3}, none},
		"the only one":                  {sentinelTally{known: 1, agreeing: 1, addresses: 3, agreeingAddresses: 3}, none},
		"a firewall":                    {sentinelTally{known: 3, agreeing: 1, reachable: 3, addresses: 1, mostAlive: 3}, list},
		"one of two":                    {sentinelTally{known: 2, agreeing: 1, reachable: 1, addresses: 1, mostAlive: 2}, reset},
		"two of five":                   {sentinelTally{known: 5, agreeing: 2, reachable: 2, addresses: 3, mostAlive: 2}, reset},
		"four were replaced":            {sentinelTally{known: 7, agreeing: 3, reachable: 3, addresses: 1, mostAlive: 4}, reset},
		"it has forgotten those we saw": {sentinelTally{known: 1, agreeing: 1, addresses: 1, agreeingAddresses: 1, mostAlive: 3}, restart},
		"it has forgotten those in DNS": {sentinelTally{known: 1, agreeing: 1, addresses: 3, agreeingAddresses: 1}, restart},
		"hidden peers":                  {sentinelTally{known: 3, agreeing: 1, addresses: 1, agreeingAddresses: 1, peersHiddenFrom: "app"}, grant},
	} {
		if got, want := tt.isMajority(), tt.remedy == none; got != want {
			t.Errorf("%s: a majority: got %v, want %v", name, got, want)
		}
		if got := tt.refusal("m"); !strings.Contains(got, tt.remedy) {
			t.Errorf("%s: got %q, want it to say %q", name, got, tt.remedy)
		}
	}
}

func TestWhichDiscoveredSentinelsCount(t *testing.T) {
	master := masterTerm{"m:6379", "9"}
	listed := vote{
		Naming: protocol.Naming{Sentinel: "service", Master: master.address, Term: master.term, Others: 2},
		from:   new(sentinel), id: "a", peers: []sentinelPeer{{id: "b"}, {id: "c"}},
	}
	for name, tt := range map[string]struct {
		id, master, term string
		agreeing         int
	}{
		"a peer":                {"b", "m:6379", "9", 2},
		"the listed one again":  {"a", "m:6379", "9", 1},
		"one without an id":     {"", "m:6379", "9", 1},
		"a peer that is behind": {"b", "r:6379", "8", 1},
		"a peer that is ahead":  {"b", "r:6379", "10", 1},
		"a stranger":            {"x", "x:6379", "10", 1},
	} {
		other := vote{Naming: protocol.Naming{Sentinel: "ip", Master: tt.master, Term: tt.term, Others: 8}, from: &sentinel{discovered: true}, id: tt.id}
		if got := tallyOf([]vote{listed, other}, master); got.known != 3 || got.agreeing != tt.agreeing {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestWhichPeersAreReachable(t *testing.T) {
	for name, tt := range map[string]struct {
		flags, ping, pong, hello string
		want                     bool
	}{
		"well":                      {"sentinel", "0", "900", "1900", true},
		"a ping is on its way":      {"sentinel", "20", "1020", "100", true},
		"silent":                    {"sentinel", "2000", "3000", "3000", false},
		"down after a short time":   {"s_down,sentinel", "600", "1100", "1100", false},
		"dead":                      {"sentinel,disconnected", "0", "100", "100", false},
		"its news does not arrive":  {"sentinel", "0", "100", "6000", false},
		"not heard since the start": {"sentinel", "300", "300", "300", false},
	} {
		reply := []any{[]any{"flags", tt.flags, "last-ping-sent", tt.ping, "last-ok-ping-reply", tt.pong, "last-hello-message", tt.hello}}
		if got := decodePeers(reply)[0].reachable; got != tt.want {
			t.Errorf("%s: in touch is %v", name, got)
		}
	}
}

// It is a race whether the context or the connection notices a timeout first.
func TestSilentSentinelsAreSummedUpAsOneAnswer(t *testing.T) {
	silent := []protocol.Naming{
		{Sentinel: "a:1", Err: context.DeadlineExceeded},
		{Sentinel: "b:1", Err: fmt.Errorf("PING: %w", &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded})},
	}
	if got, want := summarize(silent), "each of them: no answer in time"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	unresolved := []protocol.Naming{{Sentinel: "a:1", Err: &net.DNSError{Name: "a", Err: "i/o timeout", IsTimeout: true}}}
	if got, want := summarize(unresolved), "a:1: lookup a: i/o timeout"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
