package difftest

import (
	"testing"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/test/internal/fixture"
)

// A script that the server has forgotten runs later than the calls behind it. Their releases
// must still have the last word, and the frame beside it must not be sent again.
func TestARepeatedScriptDoesNotOvertakeItsRelease(t *testing.T) {
	f := setUp(t)
	direct := f.node
	proxy := f.throughProxy()
	place, frame := waitFor("y", waiterA, 1), acquire(idB, longTTL)
	frame.Name = "y"
	replies := make(chan string, 2)
	send := func(ops ...protocol.Op) {
		f.node.Send(f.call(ops...), func(r *protocol.Reply, err error) {
			if err != nil {
				replies <- err.Error()
			} else {
				replies <- codesOf(r.Answers) + " " + r.Guard
			}
		})
	}
	f.do("SCRIPT", "FLUSH")
	fixture.Must(t, proxy.Refuse(true)) // the commands of a probe on a new connection would be counted
	proxy.SetMode(faultproxy.ToClient, faultproxy.Hold)
	send(op(protocol.Join, idA), place, frame)
	await.True(t, patience, "the first call is read", func() bool { return f.do("EXISTS", f.keys.Lease("y")) == "1" })
	if err := try(f, direct, patience, inspect()); err != nil { // another client loads the script
		t.Fatal(err)
	}
	f.do("CONFIG", "RESETSTAT")
	send(op(protocol.Release, idA), as(protocol.Release, "", place))
	proxy.SetMode(faultproxy.ToClient, faultproxy.Pass)
	if releases, first := <-replies, <-replies; releases != "AH " || first != "YHG "+f.guard {
		t.Errorf("got the replies %q and %q, want %q and %q", releases, first, "AH ", "YHG "+f.guard)
	}
	if calls := f.stats(); calls["set"] != 2 || calls["info"] != 1 {
		t.Errorf("want the join with its trace, and a trailer behind it: %v", calls)
	}
	if f.do("EXISTS", f.keys.Lease("x"), f.keys.Queue("y")) != "0" {
		t.Error("the lease or the place is left")
	}
}

func TestARepeatedScriptKeepsItsOrder(t *testing.T) {
	f := setUp(t)
	f.answers(inspect())
	f.do("SCRIPT", "FLUSH")
	f.answers(op(protocol.Join, idA), op(protocol.Release, idA), op(protocol.Join, idA))
	f.want(protocol.Held, inspect())
}

// Faults: B79.
func TestEachWayToRunScriptsWorks(t *testing.T) {
	f := setUp(t)
	for lacks, uses := range map[string]string{"eval": "evalsha", "evalsha": "eval", "script": "eval"} {
		f.do("ACL", "SETUSER", lacks, "on", ">pw", "~*", "&*", "+@all", "-"+lacks)
		f.node = f.open("redis://" + lacks + ":pw@" + f.server.Addr())
		for range 2 {
			f.do("SCRIPT", "FLUSH")
			f.want(protocol.Granted, acquire(idA, longTTL))
			f.want(protocol.Done, op(protocol.Release, idA))
		}
		f.want(protocol.Granted, acquire(idA, longTTL))
		f.beginCount()
		f.want(protocol.Done, op(protocol.Release, idA))
		f.wantStats("del=1 " + uses + "=1 exists=1 get=1")
	}
}

func TestTheFirstCallBringsTheScript(t *testing.T) {
	f := setUp(t)
	f.want(protocol.Granted, acquire(idA, longTTL))
	f.beginCount()
	f.want(protocol.Done, op(protocol.Release, idA))
	f.wantStats("del=1 evalsha=1 exists=1 get=1 script|load=1")
}
