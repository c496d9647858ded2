package redisnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

const (
	// nextMemberAfter is how long a member of a cluster may take before the next is asked as well.
	nextMemberAfter = 250 * time.Millisecond
	// maxRedirects bounds the chain of MOVED from one member.
	maxRedirects = 3
	// enoughMembers is how many members may answer without leading to the master before a search gives up.
	// The others would answer the same, and a struggling cluster does not need more connections.
	enoughMembers = 2
	// searchBackoff is the minimum time between a failed search and the next one.
	searchBackoff = 400 * time.Millisecond
)

// cluster is the state that the slots of one URL share.
type cluster struct {
	target target
	// tags has the hash tag of each of target.Slots.
	tags     []string
	identity clusterIdentity
	// surveying is a semaphore that a survey holds. It guards lastSurvey.
	surveying  chan struct{}
	lastSurvey finishedSearch

	mu sync.Mutex // guards what follows
	// namespace is a namespace whose keys the user may read. A member replies MOVED only to a command with a key.
	namespace string
	// breakers has one for each address that was visited.
	breakers map[string]*breaker
}

func (c *cluster) breakerOf(address string) *breaker {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.breakers[address] == nil {
		c.breakers[address] = new(breaker)
	}
	return c.breakers[address]
}

// slot is the route of a node that is a hash slot.
type slot struct {
	*cluster
	number int
	tag    string
	// lastFailure is the last search that did not find the master.
	lastFailure atomic.Pointer[finishedSearch]
}

type finishedSearch struct {
	ended time.Time
	err   error
}

func slotsOf(t target) []*slot {
	t.detectsProxy = t.bestEffort
	c := &cluster{target: t, surveying: make(chan struct{}, 1), breakers: make(map[string]*breaker)}
	c.identity = clusterIdentity{listed: t.Hosts, masters: make(map[int]*clusterView)}
	slots := make([]*slot, len(t.Slots))
	for i, number := range t.Slots {
		slots[i] = &slot{cluster: c, number: number, tag: tagOf(number)}
		c.tags = append(c.tags, slots[i].tag)
	}
	return slots
}

// use adds the slot's hash tag to k, and remembers its namespace for the next search.
func (s *slot) use(k protocol.Keyspace) protocol.Keyspace {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.namespace = k.Namespace
	k.Tag = s.tag
	return k
}

// searchResult is the outcome of asking one member, or several.
type searchResult struct {
	// conn leads to the master, and view is the master's.
	conn *connection
	view *clusterView
	err  error
	// answered is true if the member itself answered.
	answered bool
	// foundMember is true if a server belonged to this cluster. foreignErr, unless nil, names one that did not.
	foundMember bool
	foreignErr  error
}

// find connects to the master of the slot.
func (s *slot) find(ctx context.Context) (*connection, error) {
	if last := s.lastFailure.Load(); last != nil && time.Since(last.ended) < searchBackoff {
		return nil, last.err
	}
	if err := s.identify(ctx); err != nil {
		return nil, err
	}
	best := s.search(ctx)
	if best.foreignErr != nil && !best.foundMember && s.startOver(ctx) {
		best = s.search(ctx)
	}
	if best.conn == nil && best.foreignErr != nil && !errors.Is(best.err, errOtherCluster) {
		best.err = fmt.Errorf("%w; %v", best.foreignErr, best.err)
	}
	switch {
	case best.conn != nil:
		if !s.identity.recordMaster(s.number, best.view) {
			best.conn.Close()
			return nil, errWrongServer
		}
	case ctx.Err() == nil:
		s.lastFailure.Store(&finishedSearch{time.Now(), best.err})
	}
	return best.conn, best.err
}

// search asks one member after the other, and does not wait long for one that is silent.
func (s *slot) search(ctx context.Context) searchResult {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	members := s.identity.addressesFor(s.number)
	results := make(chan searchResult)
	var best searchResult
	inFlight := 0
	answers := 0
	for inFlight > 0 || len(members) > 0 {
		if len(members) > 0 {
			go func(member string) { results <- s.ask(ctx, member) }(members[0])
			members = members[1:]
			inFlight++
		}
		select {
		case r := <-results:
			inFlight--
			best = best.or(r)
			if r.answered {
				answers++
			}
		case <-time.After(nextMemberAfter):
		}
		if best.conn != nil || answers >= enoughMembers { // a frozen member would hold up the next search
			cancel()
		}
		if ctx.Err() != nil {
			members = nil
		}
	}
	return best
}

// or returns the better of two results, and closes the connection of the other.
func (r searchResult) or(other searchResult) searchResult {
	otherIsBetter := other.conn != nil || !r.answered
	if r.conn == nil && otherIsBetter {
		r, other = other, r
	}
	if other.conn != nil {
		other.conn.Close()
	}
	r.foundMember = r.foundMember || other.foundMember
	r.foreignErr = cmp.Or(r.foreignErr, other.foreignErr)
	r.err = postponed(r.err, later(retryTimeOf(r.err), retryTimeOf(other.err)))
	return r
}

// ask follows MOVED from a member to the master, and stops at a server of another cluster.
func (s *slot) ask(ctx context.Context, address string) (r searchResult) {
	var referrer *clusterView
	for range maxRedirects + 1 {
		conn, view, err := s.visit(ctx, address)
		if err != nil {
			r.err = err
			r.answered = r.answered || isAnswer(err)
			return r
		}
		member := s.identity.admit(s.number, view, referrer)
		if !member && len(view.nodeIDs) > 0 {
			view = view.withAllMembers(ctx, conn)
			member = s.identity.admit(s.number, view, referrer)
		}
		if !member {
			conn.Close()
			r.err = fmt.Errorf("%s %w", address, errOtherCluster)
			r.foreignErr = r.err
			return r
		}
		r.answered = true
		r.foundMember = true
		location := view.locations[s.number]
		if location.here() {
			r.conn = conn
			r.view = view
			r.err = nil
			return r
		}
		conn.Close()
		r.err = location.refusal
		if location.movedTo == "" {
			break
		}
		address = location.movedTo
		referrer = view
	}
	return r
}

// isAnswer reports whether visit has failed because of what the server said.
func isAnswer(err error) bool {
	_, refused := errors.AsType[resp.Error](err)
	return refused || callError(err).Misplaced != ""
}
