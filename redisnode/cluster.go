package redisnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/redis/protocol"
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

	mu      sync.Mutex     // guards what follows
	masters map[int]string // by slot, where it was found last
	// namespace is one in which the user may ask for a key. Only a key makes a member say MOVED.
	namespace string
}

// slot is the route of a node that is a hash slot.
type slot struct {
	*cluster
	number int
	// tag hashes to this slot, and otherTag to another.
	tag, otherTag string
	// lastFailure is the last search that led nowhere.
	lastFailure atomic.Pointer[failedSearch]
}

type failedSearch struct {
	ended time.Time
	err   error
}

func slotsOf(t target) []*slot {
	c := &cluster{target: t, masters: make(map[int]string)}
	slots := make([]*slot, len(t.slots))
	for i, number := range t.slots {
		slots[i] = &slot{cluster: c, number: number, tag: tagOf(number)}
	}
	for i, s := range slots {
		s.otherTag = slots[(i+1)%len(slots)].tag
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

// members returns the addresses to ask, the last master first. The masters of the other slots are among
// them, because the URL may list only a member that has failed.
func (s *slot) members() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, all := s.masters[s.number], slices.Clone(s.target.hosts)
	for _, master := range s.masters {
		if !slices.Contains(all, master) {
			all = append(all, master)
		}
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	if i := slices.Index(all, last); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	return all
}

// searchResult is the outcome of asking one member.
type searchResult struct {
	conn *connection
	err  error
	// answered is true if the member itself answered.
	answered bool
}

// find connects to the master of the slot.
func (s *slot) find(ctx context.Context) (*connection, error) {
	if last := s.lastFailure.Load(); last != nil && time.Since(last.ended) < searchPause {
		return nil, last.err
	}
	best := s.search(ctx)
	switch {
	case best.conn != nil:
		s.mu.Lock()
		s.masters[s.number] = best.conn.address
		s.mu.Unlock()
	case ctx.Err() == nil:
		s.lastFailure.Store(&failedSearch{time.Now(), best.err})
	}
	return best.conn, best.err
}

// search asks one member after the other, and does not wait long for one that is silent.
func (s *slot) search(ctx context.Context) searchResult {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	members := s.members()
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
		return other
	}
	if other.conn != nil {
		other.conn.Close()
	}
	return r
}

// ask follows MOVED from a member to the master. A master whose slot is being moved out says ASK.
// That is never followed: the node has an outage until the move is over.
func (s *slot) ask(ctx context.Context, address string) (r searchResult) {
	for range maxRedirects + 1 {
		conn, err := connectNamed(ctx, s.target, address)
		if err != nil {
			_, refused := errors.AsType[serverError](err)
			return searchResult{err: err, answered: r.answered || refused}
		}
		r.err = s.probe(ctx, conn)
		refusal, refused := errors.AsType[serverError](r.err)
		movingOut := refused && strings.HasPrefix(string(refusal), "ASK ")
		if r.err == nil || movingOut {
			return searchResult{conn: conn, answered: true}
		}
		conn.Close()
		r.answered = true
		moved, isMoved := movedTo(refusal, address)
		if !isMoved {
			break
		}
		address = moved
	}
	return r
}

// probe asks for a key of the slot, and then for keys of two slots. Only a cluster refuses that.
// Independent servers would each pass for the master, and each would grant. A proxy in front of
// shards may take such keys in EXISTS, but not in a script.
func (s *slot) probe(ctx context.Context, conn *connection) error {
	s.mu.Lock()
	own := protocol.Keyspace{Namespace: s.namespace, Tag: s.tag}.Nothing()
	other := protocol.Keyspace{Namespace: s.namespace, Tag: s.otherTag}.Nothing()
	s.mu.Unlock()
	replies, err := conn.roundTrip(ctx, []string{"EXISTS", own}, []string{"EXISTS", own, other}, []string{"EVALSHA", anySHA, "2", own, other})
	if err != nil {
		return err
	}
	refusal, refused := replies[0].(serverError)
	sharded := strings.Contains(fmt.Sprint(replies[1:]), "CROSSSLOT ")
	switch {
	case refused && isUnknown(refusal):
		return misplaced("sentinel", conn.address+" knows no keys: if it is a sentinel, its URL begins with "+schemeOfKind(sentinelURL, s.target.tls != nil))
	case refused:
		return refusal
	case !sharded:
		return misplaced("standalone", conn.address+" is no member of a cluster, "+s.target.advice(serverURL, s.target.paste(serverURL, conn.address)))
	}
	return nil
}

// movedTo reads "MOVED <slot> <host>:<port>". Without a host it is that of the member that said it.
// The host "?" is one that the member cannot name.
func movedTo(refusal serverError, from string) (address string, ok bool) {
	words := strings.Fields(string(refusal))
	if len(words) != 3 || words[0] != "MOVED" {
		return "", false
	}
	colon := strings.LastIndexByte(words[2], ':')
	if colon < 0 || words[2][:colon] == "?" {
		return "", false
	}
	sameHost, _, _ := net.SplitHostPort(from)
	return net.JoinHostPort(cmp.Or(strings.Trim(words[2][:colon], "[]"), sameHost), words[2][colon+1:]), true
}
