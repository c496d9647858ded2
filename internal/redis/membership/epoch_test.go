package membership

import (
	"strings"
	"testing"

	"example.com/redlock/internal/redis/protocol"
)

// A client that has missed a change of configuration is told which settings it needs to match the nodes.
func TestWhatAClientLacks(t *testing.T) {
	hash := protocol.MembersHash([]string{"a"})
	mine := protocol.Conf{N: 3, Q: 2, MaxTTL: 30_000, Members: "fedcba9876543210"}
	for want, theirs := range map[string]protocol.Conf{
		"REDLOCK_NODES to the list of the 5 nodes in use":                   {N: 5, Q: 3, MaxTTL: 30_000, Members: hash},
		"REDLOCK_NODES to the list of the 5 nodes in use, REDLOCK_QUORUM=4": {N: 5, Q: 4, MaxTTL: 30_000, Members: hash},
		"REDLOCK_NODES to the list of the 3 nodes in use":                   {N: 3, Q: 2, MaxTTL: 30_000, Members: hash},
		"REDLOCK_NODES to the one server in use":                            {N: 1, Q: 1, MaxTTL: 30_000, Members: hash},
		"REDLOCK_CLUSTER=prod":                                              {N: 3, Q: 2, MaxTTL: 30_000, Members: "prod"},
		"REDLOCK_QUORUM=3, REDLOCK_MAX_TTL=2.5s, REDLOCK_PLAIN_KEYS=true":   {N: 3, Q: 3, MaxTTL: 2500, Plain: true, Members: mine.Members},
	} {
		if got := strings.Join(missingSettings(mine, theirs), ", "); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
