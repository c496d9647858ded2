package guard

import (
	"fmt"
	"testing"

	"example.com/redlock/internal/redis/protocol"
)

func TestOnlyAMigrationIsReportedAsAMove(t *testing.T) {
	// Without a member id, a hello behaves as it does in earlier versions.
	master := func(member, run, replaced string) Process {
		return Process{Role: "master", MemberID: member, RunID: run, ReplID: run, ReplID2: replaced, Received: "0"}
	}
	a, b := master("a", "r1", ""), master("b", "r2", "")
	for name, test := range map[string]struct {
		hellos []Process
		moved  bool
	}{
		"moved":                      {[]Process{b}, true},
		"moved, for later clients":   {[]Process{b, master("", "r2", ""), b}, true},
		"moved to a former replica":  {[]Process{master("b", "r2", "r9")}, true},
		"restarted":                  {[]Process{master("a", "r2", "")}, false},
		"restarted, without ids":     {[]Process{master("", "r2", "")}, false},
		"failed over":                {[]Process{master("b", "r2", "r1")}, false},
		"moved, restarted":           {[]Process{b, master("b", "r3", "")}, false},
		"unrecorded move, restarted": {[]Process{master("", "r2", ""), master("b", "r3", "")}, false},
	} {
		conf := protocol.Conf{Epoch: 1, Protocol: protocol.Version, N: 3, Q: 2, MaxTTL: 1000, Members: "m"}
		n := Node{Process: a}
		r := n.hello(protocol.Hello{Conf: conf, Intent: protocol.IntentDeclareNew})
		for i, p := range test.hellos {
			n.Process = p
			r = n.hello(protocol.Hello{Conf: conf, Nonce: fmt.Sprint(i + 1)})
		}
		if r.Standing != protocol.StandingQuarantined || r.Moved != test.moved {
			t.Errorf("%s: %s, moved: %v", name, r.Standing, r.Moved)
		}
	}
}
