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
	"example.com/redlock/redisnode/internal/resp"
)

const (
	// nextMemberAfter is how long a member of a cluster may take before the next is asked as well.
	nextMemberAfter = 250 * time.Millisecond
	// maxRedirects bounds the chain of MOVED from one member.
	maxRedirects = 3
	// enoughMembers is after how many answers that led nowhere a search ends. The others would say
	// the same, and a cluster in trouble is to be spared the connections.
	enoughMembers = 2
	// searchPause is for how long after a search that has failed there is no other.
	searchPause = 400 * time.Millisecond
)

// cluster is the state that the slots of one URL share.
type cluster struct {
	target target
	// tags has the hash tag of each of target.slots.
	tags     []string
	identity clusterIdentity
	// surveying is a semaphore that a survey holds. It guards lastSurvey.
	surveying  chan struct{}
	lastSurvey finishedSearch

	mu sync.Mutex // guards what follows
	// namespace is one in which the user may ask for a key. Only a key makes a member say MOVED.
	namespace string
}

// slot is the route of a node that is a hash slot.
type slot struct {
	*cluster
	number int
	tag    string
	// lastFailure is the last search that led nowhere.
	lastFailure atomic.Pointer[finishedSearch]
}

type finishedSearch struct {
	ended time.Time
	err   error
}

func slotsOf(t target) []*slot {
	c := &cluster{target: t, surveying: make(chan struct{}, 1)}
	c.identity = clusterIdentity{listed: t.Hosts, bestEffort: t.bestEffort, masters: make(map[int]*clusterView)}
	slots := make([]*slot, len(t.Slots))
	for i, number := range t.Slots {
		slots[i] = &slot{cluster: c, number: number, tag: tagOf(number)}
		c.tags = append(c.tags, slots[i].tag)
	}
	return slots
}

// use returns k as it lies in the slot, and keeps its namespace for the next search.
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
	// foundMember is true if a server was found to be of this cluster. stranger, unless nil, names one that was not.
	foundMember bool
	foreignErr  error
}

// find connects to the master of the slot.
func (s *slot) find(ctx context.Context) (*connection, error) {
	if last := s.lastFailure.Load(); last != nil && time.Since(last.ended) < searchPause {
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
		place := view.locations[s.number]
		if place.here() {
			r.conn = conn
			r.view = view
			r.err = nil
			return r
		}
		conn.Close()
		r.err = place.refusal
		if place.movedTo == "" {
			break
		}
		address = place.movedTo
		referrer = view
	}
	return r
}

// isAnswer reports whether visit has failed because of what the server said.
func isAnswer(err error) bool {
	_, refused := errors.AsType[resp.Error](err)
	return refused || callError(err).Misplaced != ""
}
