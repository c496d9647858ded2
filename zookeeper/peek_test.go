package zookeeper

import (
	"testing"

	"example.com/redlock/internal/shared/contract"
)

func TestPeekAndAcquireShareASession(t *testing.T) {
	s := parallelSetup(t)
	c := s.client()
	_, err := c.store.Peek(s.ctx, contract.PeekRequest{Entrance: "entrance", Slots: []string{"job"}, TTL: lasting})
	s.want(err, nil)
	s.release(s.hold(c, job(lasting)))
	if n := len(c.store.sessions); n != 1 {
		t.Errorf("the store has %d sessions, want 1", n)
	}
	for prefix := range c.store.ownPrefixes.Range {
		t.Errorf("the store still has the prefix %v", prefix)
	}
}

func TestLinkRecognisesPipelinedRequests(t *testing.T) {
	s := parallelSetup(t)
	c := s.client()
	defer s.release(s.hold(c, job(lasting)))
	z := c.session(lasting)
	request := func() error {
		for _, dir := range []string{s.base, s.base + "/other", s.base} {
			if _, err := z.list(dir); err != nil {
				return err
			}
		}
		_, err := z.conn.Sync(s.base)
		return err
	}
	for op, want := range map[uint32]int{opSync: 1, opGetChildren2: 2} {
		p := z.route.current().pipeline(op, s.base, request)
		s.want(p.wait(), nil)
		if p.matches != want {
			t.Errorf("operation %d has matched %d times, want %d", op, p.matches, want)
		}
	}
}
