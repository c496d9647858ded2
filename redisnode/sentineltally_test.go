package redisnode

import (
	"context"
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

func TestTallyWithTooFewSentinels(t *testing.T) {
	const safe, warns, stops = "safe", "warns", "stops"
	for name, tt := range map[string]struct {
		sentinelTally
		want string
	}{
		"two of three":                      {sentinelTally{known: 3, agreeing: 2, reachable: 2, addresses: 1, mostAlive: 3}, safe},
		"a firewall":                        {sentinelTally{known: 3, agreeing: 1, reachable: 3, addresses: 1, mostAlive: 3}, warns},
		"a new client with one of three":    {sentinelTally{known: 3, agreeing: 1, reachable: 1, addresses: 1, mostAlive: 1}, stops},
		"a new client with two of five":     {sentinelTally{known: 5, agreeing: 2, reachable: 2, lostTogether: 3, addresses: 3, mostAlive: 2}, stops},
		"three of seven that all ran":       {sentinelTally{known: 7, agreeing: 3, reachable: 3, addresses: 1, mostAlive: 7}, stops},
		"four were replaced":                {sentinelTally{known: 7, agreeing: 3, reachable: 3, addresses: 1, mostAlive: 4}, warns},
		"four were replaced, one is down":   {sentinelTally{known: 7, agreeing: 2, reachable: 2, lostTogether: 1, addresses: 1, mostAlive: 4}, warns},
		"four were replaced, two are down":  {sentinelTally{known: 7, agreeing: 1, reachable: 1, addresses: 3, mostAlive: 3}, stops},
		"the only one":                      {sentinelTally{known: 1, agreeing: 1, addresses: 3, agreeingAddresses: 3}, safe},
		"it has forgotten those we saw":     {sentinelTally{known: 1, agreeing: 1, addresses: 1, agreeingAddresses: 1, mostAlive: 3}, stops},
		"it has forgotten those in DNS":     {sentinelTally{known: 1, agreeing: 1, addresses: 3, agreeingAddresses: 1}, stops},
		"one of two":                        {sentinelTally{known: 2, agreeing: 1, reachable: 1, addresses: 1, mostAlive: 2}, warns},
		"hidden peers, one address":         {sentinelTally{known: 3, agreeing: 1, addresses: 1, agreeingAddresses: 1, mostAlive: 1}, warns},
		"hidden peers, one of three":        {sentinelTally{known: 3, agreeing: 1, addresses: 3, agreeingAddresses: 1, mostAlive: 3}, stops},
		"hidden peers, one at each address": {sentinelTally{known: 3, agreeing: 1, addresses: 3, agreeingAddresses: 3, mostAlive: 3}, warns},
		"a peer knows of a later failover":  {sentinelTally{known: 3, agreeing: 1, reachable: 3, addresses: 1, mostAlive: 3, superseded: true}, stops},
	} {
		got := warns
		if tt.isMajority() {
			got = safe
		} else if tt.looksCutOff() {
			got = stops
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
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
		superseded       bool
	}{
		"a peer":                {"b", "m:6379", "9", 2, false},
		"the listed one again":  {"a", "m:6379", "9", 1, false},
		"one without an id":     {"", "m:6379", "9", 1, false},
		"a peer that is behind": {"b", "r:6379", "8", 1, false},
		"a peer that is ahead":  {"b", "r:6379", "10", 1, true},
		"a stranger":            {"x", "x:6379", "10", 1, false},
	} {
		other := vote{Naming: protocol.Naming{Sentinel: "ip", Master: tt.master, Term: tt.term, Others: 8}, from: &sentinel{discovered: true}, id: tt.id}
		if got := tallyOf([]vote{listed, other}, master); got.known != 3 || got.agreeing != tt.agreeing || got.superseded != tt.superseded {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

// Its peers know it by another id than its run_id.
func TestAnOldSentinelIsKnownAsAPeerByItsAddress(t *testing.T) {
	master := masterTerm{"m:6379", "9"}
	listed := vote{Naming: protocol.Naming{Master: master.address, Term: master.term}, from: new(sentinel), peers: []sentinelPeer{{id: "b", address: "peer"}}}
	for address, want := range map[string]bool{"peer": true, "stranger": false} {
		ahead := vote{Naming: protocol.Naming{Sentinel: address, Master: "r:6379", Term: "10"}, id: "run", isOld: true}
		if got := tallyOf([]vote{listed, ahead}, master).superseded; got != want {
			t.Errorf("a later failover counts if %s reports it: got %v, want %v", address, got, want)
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

// After 25 days, an age in milliseconds no longer fits into 32 bits.
func TestAPeerThatWasLostLongAgo(t *testing.T) {
	const day = 24 * time.Hour
	for ping, want := range map[string]time.Duration{"2591999000": 30 * day, "2592000000": 0} {
		reply := []any{[]any{"flags", "s_down,sentinel", "last-ping-sent", ping, "last-ok-ping-reply", "2592000000"}}
		if got := decodePeers(reply)[0].lostFor; got != want {
			t.Errorf("with a ping %s ms ago it is lost for %v, want %v", ping, got, want)
		}
	}
}

func TestPeersThatWereLostTogether(t *testing.T) {
	for want, seconds := range [][]time.Duration{{0, 0}, {0, 1, 30, 60}, {0, 30, 31, 60}, {61, 5, 60, 60}} {
		var peers []sentinelPeer
		for _, s := range seconds {
			peers = append(peers, sentinelPeer{lostFor: s * time.Second})
		}
		if got := lostTogether(peers); got != want {
			t.Errorf("of %v, %d were lost together; want %d", peers, got, want)
		}
	}
}

// It is a race whether the context or the connection notices a timeout first.
func TestSilentSentinelsAreSummedUpAsOneAnswer(t *testing.T) {
	silent := []protocol.Naming{
		{Sentinel: "a:1", Err: context.DeadlineExceeded},
		{Sentinel: "b:1", Err: fmt.Errorf("redisnode: PING: %w", &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded})},
	}
	if got, want := summarize(silent), "each of them: no answer in time"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	unresolved := []protocol.Naming{{Sentinel: "a:1", Err: &net.DNSError{Name: "a", Err: "i/o timeout", IsTimeout: true}}}
	if got, want := summarize(unresolved), "a:1: lookup a: i/o timeout"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
