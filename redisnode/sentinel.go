package redisnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

const (
	// sentinelTimeout bounds one question to the sentinels.
	sentinelTimeout = time.Second
	// sentinelPollInterval is the longest pause between two questions while there is a connection to the master.
	sentinelPollInterval = time.Second
)

var (
	errUnknownMaster = errors.New("it knows no master of that name")
	errNoSentinel    = errors.New("it is no sentinel")
	errNoTerm        = errors.New("it does not tell the master's config-epoch")
	errListedTwice   = errors.New("it is listed twice")
)

// sentinels is the route of a node that is the master which a majority of the sentinels names.
type sentinels struct {
	target target
	listed []*reconn
	// servers has the node's connections. They end when another master is named.
	servers *servers
	clock   *hostclock.Clock

	mu sync.Mutex // guards what follows
	// master was named last, in answer to a question that left at asked. That is zero if
	// less than a majority has answered.
	master masterTerm
	asked  monotime.Instant
	every  time.Duration // the pause between two polls
}

// masterTerm is a master, and the term in which it is that. With best effort the term is left out.
type masterTerm struct{ address, term string }

func newSentinels(t target, s *servers) *sentinels {
	all := &sentinels{target: t, servers: s, clock: hostclock.New(), every: sentinelPollInterval}
	for _, host := range t.hosts {
		one := t.at(host)
		one.user = t.sentinelUser
		one.password = t.sentinelPassword
		one.credentials = nil
		one.db = 0
		one.bestEffort = true // the login needs no INFO
		all.listed = append(all.listed, newConn(one))
	}
	return all
}

func (s *sentinels) close() {
	for _, c := range s.listed {
		_ = c.Close() // it never fails
	}
}

func (s *sentinels) now() monotime.Instant {
	s.clock.Check()
	return s.clock.Now()
}

// find needs a majority. With best effort any sentinel will do, or else the last master.
func (s *sentinels) find(ctx context.Context) (*connection, error) {
	guess, err := s.confirm(ctx)
	s.mu.Lock()
	if err != nil && s.target.bestEffort && cmp.Or(guess, s.master).address != "" {
		s.master = cmp.Or(guess, s.master)
		s.asked = 0
		err = nil
	}
	master := s.master.address
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	conn, err := connectNamed(ctx, s.target, master)
	if login, refused := errors.AsType[serverError](err); refused && isDenied(string(login)) {
		return nil, &protocol.CallError{Denied: true, Err: &advised{remedy: giveMasterPassword, err: adviseLogin(withoutAdvice(err))}}
	}
	return conn, err
}

func (s *sentinels) replaced(address string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.master.address != address
}

// vouchFor adds to a trailer what the sentinels have said of the server at address, and when.
func (s *sentinels) vouchFor(address string, t *protocol.Trailer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.NamedAgo = s.now().Sub(s.asked)
	t.Term = s.master.term
	if s.master.address != address || s.asked == 0 {
		t.NamedAgo = math.MaxInt64
	}
}

// keepUpWith makes poll ask so often that two questions may fail before the last answer is too old.
func (s *sentinels) keepUpWith(maxTTL time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.every = min(sentinelPollInterval, max(client.NamingLasts(maxTTL)/4, 100*time.Millisecond))
}

// poll asks again and again, until ctx ends. A master does not report that it has been replaced.
func (s *sentinels) poll(ctx context.Context) {
	for {
		s.mu.Lock()
		every := s.every
		s.mu.Unlock()
		select {
		case <-time.After(every):
			_, _ = s.confirm(ctx) // the next hello reports why it has failed
		case <-ctx.Done():
			return
		}
	}
}

// vote is the answer of one sentinel, and who that is. One may be listed under two addresses.
type vote struct {
	protocol.Naming
	id string
}

// confirm asks all sentinels, and returns as soon as a majority agrees. Then no connection to
// another server is left. Otherwise guess is what some sentinel has named, if any has.
func (s *sentinels) confirm(ctx context.Context) (guess masterTerm, err error) {
	ctx, cancel := context.WithTimeout(ctx, sentinelTimeout)
	defer cancel()
	asked := s.now()
	votes := make(chan vote, len(s.listed))
	for _, c := range s.listed {
		go func() { votes <- s.ask(ctx, c) }()
	}
	var heard []vote
	for range s.listed {
		heard = append(heard, <-votes)
		var count int
		guess, count = mostNamed(onceEach(heard))
		if count >= client.Majority(len(s.listed)) {
			s.named(guess, asked)
			return guess, nil
		}
	}
	return guess, s.noMajority(onceEach(heard))
}

// onceEach returns what the votes say, with an error for each further address of a sentinel. Their
// order makes no difference: a client logs each new text.
func onceEach(votes []vote) []protocol.Naming {
	votes = slices.SortedFunc(slices.Values(votes), func(a, b vote) int { return cmp.Compare(a.Sentinel, b.Sentinel) })
	voted := make(map[string]bool)
	var namings []protocol.Naming
	for _, v := range votes {
		if v.Err == nil && voted[v.id] {
			v.Master = ""
			v.Err = errListedTwice
		}
		voted[v.id] = voted[v.id] || v.Err == nil
		namings = append(namings, v.Naming)
	}
	return namings
}

// mostNamed returns the master that most sentinels name, and how many do.
func mostNamed(namings []protocol.Naming) (master masterTerm, count int) {
	counts := make(map[masterTerm]int)
	for _, n := range namings {
		if n.Err != nil {
			continue
		}
		named := masterTerm{n.Master, n.Term}
		counts[named]++
		if counts[named] > count {
			master = named
			count = counts[named]
		}
	}
	return master, count
}

// named records the answer of a majority, unless a later question has been answered.
func (s *sentinels) named(master masterTerm, asked monotime.Instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if asked > s.asked {
		s.master = master
		s.asked = asked
		s.servers.keepOnly(master.address)
	}
}

func (s *sentinels) ask(ctx context.Context, c *reconn) vote {
	replies, errs := c.doAll(ctx, [][]string{
		{"SENTINEL", "GET-MASTER-ADDR-BY-NAME", s.target.master}, {"SENTINEL", "MYID"}, {"SENTINEL", "MASTER", s.target.master},
	})
	id, _ := replies[1].(string) // the user may lack this right
	v := vote{protocol.Naming{Sentinel: c.target.address, Err: errs[0]}, cmp.Or(id, c.target.address)}
	address, malformed := decodeTexts(replies[0], 2)
	details := pairs(replies[2])
	v.Others, _ = strconv.Atoi(details["num-other-sentinels"])
	if !s.target.bestEffort {
		v.Term = details["config-epoch"]
	}
	switch {
	case v.Err != nil && isUnknown(v.Err):
		v.Err = errNoSentinel
	case v.Err != nil:
		return v
	case replies[0] == nil:
		v.Err = errUnknownMaster
	case malformed != nil:
		v.Err = malformed
	case v.Term == "" && !s.target.bestEffort:
		v.Err = cmp.Or(errs[2], errNoTerm)
	default:
		v.Master = net.JoinHostPort(address[0], address[1])
	}
	return v
}

// noMajority says why there is no master. It is an outage, unless waiting cannot help.
func (s *sentinels) noMajority(heard []protocol.Naming) error {
	var denied, wrong int
	var remedy string
	var said []string
	for _, n := range heard {
		said = append(said, n.String())
		known, isAdvised := errors.AsType[*advised](n.Err)
		switch {
		case n.Err == errUnknownMaster, n.Err == errNoSentinel, n.Err == errListedTwice:
			wrong++
		case n.Err != nil && isDenied(n.Err.Error()):
			denied++
		case isAdvised:
			remedy = known.remedy
		}
	}
	text := fmt.Sprintf("no majority of the %d sentinels names a master %s (%s)", len(heard), s.target.master, strings.Join(said, "; "))
	spare := len(heard) - client.Majority(len(heard))
	switch {
	case wrong > spare:
		failure := misplaced("sentinel", text)
		failure.Err = &advised{remedy: listSentinels, err: failure.Err}
		return failure
	case denied > spare:
		return &protocol.CallError{Denied: true, Err: &advised{remedy: giveSentinelPassword, err: errors.New(text)}}
	case remedy != "":
		return &protocol.CallError{Err: &advised{remedy: remedy, err: errors.New(text)}}
	}
	return &protocol.CallError{Err: errors.New(text)}
}

// examine waits for the answer of each sentinel.
func (s *sentinels) examine(ctx context.Context) []protocol.Naming {
	ctx, cancel := context.WithTimeout(ctx, sentinelTimeout)
	defer cancel()
	return onceEach(wait.Map(s.listed, func(c *reconn) vote { return s.ask(ctx, c) }))
}
