package difftest

import (
	"testing"

	"example.com/redlock/internal/redis/protocol"
)

// A user that may run scripts, but not what they do: the operation says so, and
// fails alone.
func TestDeniedWithinAScript(t *testing.T) {
	f := setUp(t)
	f.want(protocol.Granted, acquire(idA, longTTL))
	f.do("ACL", "SETUSER", "reader", "on", ">pw", "~*", "+@all", "-set", "-del")
	n := f.open("redis://reader:pw@" + f.server.Addr())
	reply, err := n.Call(t.Context(), f.call(acquire(idB, longTTL), op(protocol.Release, idA), op(protocol.Inspect, "")))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []protocol.Code{protocol.Failed, protocol.Failed, protocol.Held} {
		if a := reply.Answers[i]; a.Code != want || a.Denied != (want == protocol.Failed) {
			t.Errorf("operation %d: %+v", i, a)
		}
	}
}

// With plain keys a caller may ask for a name that the user has no right to.
func TestForbiddenNameFailsAlone(t *testing.T) {
	f := setUp(t)
	f.keys.Plain = true
	forbidden := protocol.Op{Kind: protocol.Release, Name: "forbidden", ID: idB}
	f.do("ACL", "SETUSER", "narrow", "on", ">pw", "~redlock:*", "~"+acquire(idA, 0).Name, "+@all")
	f.node = f.open("redis://narrow:pw@" + f.server.Addr())
	f.want(protocol.Granted, acquire(idA, longTTL))
	a := f.answers(forbidden, op(protocol.Release, idA))
	if a[0].Code != protocol.Failed || !a[0].Denied || a[1].Code != protocol.Done {
		t.Errorf("got the answers %+v, want the first release denied and the second done", a)
	}
	f.want(protocol.Failed, forbidden)
}
