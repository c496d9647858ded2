package etcd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"example.com/redlock/backend"
)

const (
	// silenceLimit is how long the first request waits for an address that does not answer.
	silenceLimit = 500 * time.Millisecond
	// inquiryLimit bounds the check of one address.
	inquiryLimit = 2 * time.Second
	// witnessTTL ends a witness whose client has died.
	witnessTTL = 10 * time.Second
)

// census knows which addresses lead to the cluster in use. Independent servers would each grant
// the same name, so nothing but releases is sent while one is known.
type census struct {
	mu sync.Mutex // guards the maps
	// proven are of one cluster. separate are not of that one, and stay so while they are silent.
	proven   map[*member]bool
	separate map[*member]*separateError
}

// separateError names two addresses of different clusters.
type separateError struct{ home, other string }

func (e *separateError) Error() string {
	return fmt.Sprintf("%v: %s and %s are not members of one etcd cluster, so each would grant the same lock: "+
		"name only the members of one", backend.ErrUnfit, e.home, e.other)
}

func (e *separateError) Unwrap() []error { return []error{backend.ErrUnfit, backend.ErrMismatch} }

// loneError is about a single server, and another address that cannot be compared with it.
type loneError struct {
	home, other string
	reason      error
}

func (e *loneError) Error() string {
	return fmt.Sprintf("%v: %s is the only member of its etcd cluster, so %s may be an independent server (%v): "+
		"name only the members of one cluster", backend.ErrUnfit, e.home, e.other, e.reason)
}

func (e *loneError) Unwrap() error { return backend.ErrUnfit }

// refusal returns why no lock may be taken or renewed, or nil.
func (c *census) refusal() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, err := range c.separate {
		return err
	}
	return nil
}

func (c *census) isProven(m *member) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.proven[m]
}

func (c *census) isSeparate(m *member) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.separate[m] != nil
}

// forget drops the proofs, which are about the cluster of another member.
func (c *census) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.proven)
}

// note takes in what was found out about m. An err that is no separateError changes nothing.
func (c *census) note(m *member, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if separate, is := errors.AsType[*separateError](err); is {
		c.separate[m] = separate
		delete(c.proven, m)
	} else if err == nil {
		c.proven[m] = true
		delete(c.separate, m)
	}
}

// inquiry is the comparison of an address with the member of a link.
type inquiry struct {
	*member
	// heard is closed if the address serves. err may be read when done is closed.
	heard, done chan struct{}
	err         error
}

func (q *inquiry) wasHeard() bool {
	select {
	case <-q.heard:
		return true
	default:
		return false
	}
}

// survey begins an inquiry at each other address. The census learns of each by itself.
func (c *cluster) survey(home *link) []*inquiry {
	var inquiries []*inquiry
	for _, m := range c.members {
		if m == home.member {
			continue
		}
		q := &inquiry{member: m, heard: make(chan struct{}), done: make(chan struct{})}
		inquiries = append(inquiries, q)
		go func() {
			defer close(q.done)
			q.err = c.inquire(home, q)
			c.census.note(m, q.err)
		}()
	}
	return inquiries
}

func (c *cluster) inquire(home *link, q *inquiry) error {
	ctx, cancel := context.WithTimeout(home.life, inquiryLimit)
	defer cancel()
	err := q.probe(ctx, c.prefix)
	if answered(err) {
		close(q.heard)
		if c.census.isProven(q.member) && !q.differs(home.member) {
			return nil
		}
		err = c.witness(ctx, home, q.member)
	}
	if q.differs(home.member) {
		return &separateError{home.addr, q.addr}
	}
	return err
}

// witness has a lease granted by one member and revoked by the other. Cluster ids cannot show
// that, because they are made of the peer URLs, which are the same by default.
func (c *cluster) witness(ctx context.Context, home *link, other *member) error {
	token, err := c.authenticate(ctx, other)
	if err != nil {
		return err
	}
	id := 1 + rand.Int64N(math.MaxInt64) // twins might choose the same ids
	_, err = home.leases.LeaseGrant(home.sign(ctx), &pb.LeaseGrantRequest{ID: id, TTL: int64(witnessTTL / time.Second)})
	if err != nil {
		return translate(ctx, err)
	}
	revoke := &pb.LeaseRevokeRequest{ID: id}
	_, err = pb.NewLeaseClient(other.conn).LeaseRevoke(sign(ctx, token), revoke)
	err = translate(ctx, err)
	if !errors.Is(err, errExpired) {
		return err
	}
	// Only a lease that is still there shows that the other has never had it.
	if _, err := home.leases.LeaseRevoke(home.sign(ctx), revoke); err != nil {
		return fmt.Errorf("the lease that was to compare %s with %s: %v", home.addr, other.addr, translate(ctx, err))
	}
	return &separateError{home.addr, other.addr}
}

// admit compares the other addresses with the member of a new link, before the link is used.
// Those that are silent are left to the patrol: a real cluster must work without them.
func (c *cluster) admit(ctx context.Context, home *link) error {
	if c.census.isProven(home.member) {
		c.survey(home)
		return nil
	}
	c.census.forget()
	lag, cancel := context.WithTimeout(ctx, silenceLimit)
	defer cancel()
	var open []*inquiry
	for _, q := range c.survey(home) {
		select {
		case <-q.done:
		case <-lag.Done():
		}
		if q.wasHeard() {
			<-q.done
			if !answered(q.err) {
				return q.err
			}
		}
		if !c.census.isProven(q.member) {
			open = append(open, q)
		}
	}
	if len(open) > 0 && c.census.refusal() == nil {
		if err := c.refuseLone(ctx, home, open); err != nil {
			return err
		}
	}
	c.census.note(home.member, nil)
	return nil
}

// refuseLone fails if home is a cluster by itself, and an inquiry ends without a verdict. No such
// address can be a member that is down.
func (c *cluster) refuseLone(ctx context.Context, home *link, open []*inquiry) error {
	list, err := pb.NewClusterClient(home.conn).MemberList(home.sign(ctx), &pb.MemberListRequest{})
	if err != nil {
		return translate(ctx, err)
	}
	if len(list.Members) != 1 || list.Members[0].ID == 0 { // a grpc-proxy lists itself, without an id
		return nil
	}
	for _, q := range open {
		<-q.done
		if q.err != nil && c.census.refusal() == nil {
			return &loneError{home.addr, q.addr, q.err}
		}
	}
	return nil
}
