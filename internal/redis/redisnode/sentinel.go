package redisnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/wait"
)

const (
	// sentinelTimeout bounds one question to the sentinels, apart from a dial.
	sentinelTimeout = time.Second
	// sentinelPollInterval is the longest time between two questions while there is a connection to the master.
	sentinelPollInterval = time.Second
)

// sentinels is the route to a master behind Sentinel. It follows the majority of the sentinels.
type sentinels struct {
	target     target
	listed     []*sentinel
	discovered discoveredSentinels
	// conns has the node's connections. They end when another master is named.
	conns *connSet
	clock *hostclock.Clock

	mu sync.Mutex // guards what follows
	// master is the last master that the sentinels reported, and asked is when they were asked. asked is
	// zero if no majority has confirmed the master.
	master          masterTerm
	asked, answered monotime.Instant
	pollInterval    time.Duration // the time between two polls
	// mostAlive is the largest number of sentinels that were seen running at one time.
	mostAlive int
	// promotion is the last failover that the sentinels have reported.
	promotion promotion
}

// masterTerm is a master's address and its term, which is Sentinel's config-epoch. Best effort omits the term.
type masterTerm struct{ address, term string }

func newSentinels(t target, s *connSet) *sentinels {
	listed := lists.Map(t.Hosts, func(host string) *sentinel { return newSentinel(t.at(host)) })
	return &sentinels{target: t, listed: listed, conns: s, clock: hostclock.New(), pollInterval: sentinelPollInterval}
}

func (s *sentinels) close() {
	for _, one := range s.listed {
		one.close()
	}
	s.discovered.close()
}

// reconnect closes the connections to the sentinels. Whatever dropped the connection to the master has
// probably dropped these too, and detecting that would double the delay.
func (s *sentinels) reconnect() {
	for _, one := range slices.Concat(s.listed, s.discovered.all()) {
		one.conn.conns.endIf(errDropped, func(*connection) bool { return true })
	}
}

func (s *sentinels) now() monotime.Instant {
	s.clock.Check()
	return s.clock.Now()
}

// masterAddress returns the master that a majority reports. Best effort falls back to the answer of any
// sentinel, and then to the last known master.
func (s *sentinels) masterAddress(ctx context.Context) (string, error) {
	if address := s.recentlyConfirmed(); address != "" {
		return address, nil
	}
	guess, err := s.confirm(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil && s.target.bestEffort && cmp.Or(guess, s.master).address != "" {
		s.master = cmp.Or(guess, s.master)
		s.asked = 0
		err = nil
	}
	return s.master.address, err
}

// recentlyConfirmed returns the master if a majority has named it a moment ago. A hello asks the sentinels and
// then connects, and need not ask twice.
func (s *sentinels) recentlyConfirmed() string {
	moment := 10 * time.Millisecond
	if s.target.isUrgent() { // holders redial often, just when the sentinels are busy with a failover
		moment = 200 * time.Millisecond
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.asked == 0 || s.now().Sub(s.answered) > moment {
		return ""
	}
	return s.master.address
}

// find connects to the master.
func (s *sentinels) find(ctx context.Context) (*connection, error) {
	master, err := s.masterAddress(ctx)
	if err != nil {
		return nil, err
	}
	conn, err := connectNamed(ctx, s.target, master)
	login, refused := errors.AsType[resp.Error](err)
	if refused && rediserr.IsDenied(string(login)) && !rediserr.LacksPermission(string(login)) {
		return nil, &protocol.CallError{Denied: true, Err: &remedyError{remedy: giveMasterPassword, err: adviseRefusal(shortenError(err))}}
	}
	return conn, err
}

func (s *sentinels) replaced(address string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.master.address != address
}

// annotateTrailer adds the term to a trailer, and how long ago the sentinels confirmed the server at address.
func (s *sentinels) annotateTrailer(address string, t *protocol.Trailer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.NamedAgo = s.now().Sub(s.asked)
	t.Term = s.master.term
	if s.master.address != address || s.asked == 0 {
		t.NamedAgo = math.MaxInt64
	}
}

// adjustPollInterval polls often enough that two polls may fail before the last confirmation is too old.
func (s *sentinels) adjustPollInterval(maxTTL time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pollInterval = min(sentinelPollInterval, max(client.MasterValidity(maxTTL)/4, 100*time.Millisecond))
}

// poll keeps asking the sentinels until ctx is done, because a master does not report that it was replaced.
func (s *sentinels) poll(ctx context.Context) {
	for {
		s.mu.Lock()
		interval := s.pollInterval
		s.mu.Unlock()
		select {
		case <-time.After(interval):
			_, _ = s.confirm(ctx) // the next hello reports why it has failed
			s.discovered.closeIdle()
		case <-ctx.Done():
			return
		}
	}
}

// confirm needs two majorities for the same master. A majority of the listed sentinels identifies the
// deployment, so that a foreign sentinel at one address cannot bring in its peers. A majority of all
// sentinels shows that there was no failover elsewhere. On success, the connections to other servers are
// closed. On failure, guess is the master that some sentinel reported, if any did.
func (s *sentinels) confirm(ctx context.Context) (guess masterTerm, err error) {
	asked := s.now()
	round := newSentinelRound()
	defer func() { s.recordPromotion(round.received, guess) }() // best effort may follow a guess
	for _, one := range s.listed {
		round.ask(ctx, one)
	}
	for count := 0; count < client.Majority(len(s.listed)); {
		if len(round.pending) == 0 {
			return guess, postponed(s.noMajority(markDuplicates(round.received)), round.retryAt)
		}
		if !round.next(ctx) {
			return guess, outageError(fmt.Errorf("the sentinels have not answered: %w", ctx.Err()))
		}
		guess, count = mostNamed(markDuplicates(round.received))
	}
	if !s.target.bestEffort {
		err = s.confirmWithAll(ctx, round, guess)
		err = postponed(err, round.retryAt)
	}
	if err == nil {
		s.recordMaster(guess, asked)
	}
	return guess, err
}

// confirmWithAll asks the sentinels that the URL does not list, unless the listed ones are a majority of all.
// A sentinel that claims to be the only one is checked against DNS.
func (s *sentinels) confirmWithAll(ctx context.Context, round *sentinelRound, master masterTerm) error {
	if count := s.recordTally(round, master); count.isMajority() && count.agreeing > 1 {
		return nil
	}
	s.askUnlisted(ctx, round, master)
	for {
		count := s.recordTally(round, master)
		if count.isMajority() {
			return nil
		}
		if !round.next(ctx) {
			for _, one := range s.listed {
				one.hidesPeers.Store(false) // an operator may follow the advice and grant the permission
			}
			return outageError(&remedyError{remedy: reachSentinels, err: errors.New(count.refusal(s.target.Master))})
		}
	}
}

// recordTally counts the votes so far, and remembers how many sentinels run.
func (s *sentinels) recordTally(round *sentinelRound, master masterTerm) sentinelTally {
	count := tallyOf(round.received, master)
	count.addresses = len(s.listed) + len(round.aliases)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mostAlive = max(s.mostAlive, count.alive())
	count.mostAlive = s.mostAlive
	return count
}

// recordMaster records the answer of a majority, unless a later question has been answered.
func (s *sentinels) recordMaster(master masterTerm, asked monotime.Instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if asked > s.asked {
		s.master = master
		s.asked = asked
		s.answered = s.now()
		s.conns.keepOnly(master.address)
	}
}

// examine waits for the answer of each sentinel.
func (s *sentinels) examine(ctx context.Context) []protocol.Naming {
	return markDuplicates(wait.Map(s.listed, func(one *sentinel) vote { return one.ask(ctx) }))
}
