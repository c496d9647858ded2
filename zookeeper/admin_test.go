package zookeeper

import (
	"fmt"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
)

// One request after the other would take longer than an operator may.
func TestOperatorsAskSideBySide(t *testing.T) {
	testaid.Nightly(t, "the calls must end within their own timeouts over a slow network")
	const many = 400
	s := parallelSetup(t)
	near := s.client()
	s.holdAll(near, many, numbered)
	s.holdAll(near, 100, func(int) contract.Request {
		return contract.Request{Name: "job", Mode: backend.Shared, TTL: lasting, NoRenew: true}
	})
	far, proxy := s.proxied()
	proxy.SetDelay(faultproxy.ToServer, 100*time.Millisecond)
	// Each call needs about a second. Inspect has 2.5 s for one request, and Break has 5 s.
	st, err := far.Inspect(s.ctx, "job")
	s.want(err, nil)
	if st.Readers != 100 {
		t.Errorf("got %d readers, want 100", st.Readers)
	}
	s.want(far.Break(s.ctx, "job", false), nil)
	held, err := far.List(s.ctx, "job/*")
	if err != nil || len(held) != many {
		t.Errorf("%d names: %v", len(held), err)
	}
}

func TestListGoesOnPastWhatItMayNotRead(t *testing.T) {
	s := parallelSetup(t)
	c, raw := s.client(), s.raw()
	s.holdAll(c, 10, numbered)
	s.catchUp(raw)
	for i := range 10 {
		_, err := raw.Create(fmt.Sprint(s.base, "/job/closed", i), nil, 0, zk.WorldACL(zk.PermCreate))
		s.want(err, nil)
	}
	held, err := c.store.List(s.ctx, func(string) bool { return true })
	if s.want(err, lockerr.ErrNotPermitted); len(held) != 10 {
		t.Errorf("%d names", len(held))
	}
}
