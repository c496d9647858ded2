package quorum

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
	"example.com/redlock/memnode"
)

// Two nodes are blank, and the third does not permit this operator to see what it has.
// That may be records, and then the two have lost theirs.
func TestInitWhereANodeDoesNotPermitIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &liar{Node: memnode.New("c")}
		l.say(func(*protocol.HelloReply) error {
			return &protocol.CallError{Denied: true, Err: errors.New("NOPERM eval")}
		})
		b, err := New([]Node{memnode.New("a"), memnode.New("b"), l}, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range b.Init(t.Context(), backend.InitOptions{}) {
			if s.Err == nil {
				t.Errorf("%s votes", s.Node)
			}
		}
		_ = b.Close(t.Context())
	})
}

// Two operators declare the same nodes at once. The second finds some of them declared,
// and one blank, which the first has not reached yet: nobody lost anything.
func TestTwoInitsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
		slow := &slowHello{Node: nodes[2].Client(), by: 300 * time.Millisecond}
		first := open(t, nodes[0].Client(), nodes[1].Client(), slow)
		second := open(t, nodes[0].Client(), nodes[1].Client(), nodes[2].Client())
		var inits sync.WaitGroup
		inits.Go(func() { declared(t, first) })
		time.Sleep(500 * time.Millisecond) // it has looked, and declared the other two
		declared(t, second)
		inits.Wait()
	})
}

// One node lost its data, and another hangs: each look at the nodes waits for that one.
func TestInitBesideANodeThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := three(t, nil)
		ms[1].Wipe()
		ms[2].Freeze()
		began := time.Now()
		states := b.Init(t.Context(), backend.InitOptions{})
		if took := time.Since(began); took > 2*greetLimit {
			t.Errorf("took %v, want one look and one greeting, of %v each", took, greetLimit)
		}
		if states[1].Standing != standingQuarantined || states[2].Standing != standingUnreachable {
			t.Errorf("%+v", states[1:])
		}
		ms[2].Thaw()
		_ = b.Close(t.Context())
	})
}

// slowHello is a node to which introductions take long.
type slowHello struct {
	Node
	by time.Duration
}

func (s *slowHello) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	time.Sleep(s.by)
	return s.Node.Hello(ctx, h)
}

func open(t *testing.T, nodes ...Node) *Backend {
	t.Helper()
	b, err := New(nodes, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close(context.Background()) })
	return b
}

func declared(t *testing.T, b *Backend) {
	t.Helper()
	for _, s := range b.Init(t.Context(), backend.InitOptions{}) {
		if s.Err != nil {
			t.Errorf("%s: %v", s.Node, s.Err)
		}
	}
}
