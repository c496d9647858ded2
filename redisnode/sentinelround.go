package redisnode

import (
	"context"
	"time"

	"example.com/redlock/redisnode/internal/redisurl"
)

// maxSentinelsAsked bounds a round: the hosts of the URL, and as many again.
const maxSentinelsAsked = 2 * redisurl.MaxHosts

// sentinelRound is one question to several sentinels. It belongs to one goroutine.
type sentinelRound struct {
	began    time.Time
	votes    chan vote
	received []vote
	// asked has the addresses that this round has asked.
	asked map[string]bool
	// pending has the sentinels that have not answered yet.
	pending map[*sentinel]question
	// aliases counts the further addresses of listed names that were asked.
	aliases int
}

// question is what a round knows of a sentinel before its answer.
type question struct {
	isAlias bool
	// isDown is true if another sentinel says so.
	isDown bool
}

func newSentinelRound() *sentinelRound {
	return &sentinelRound{
		began: time.Now(), votes: make(chan vote, maxSentinelsAsked),
		asked: make(map[string]bool), pending: make(map[*sentinel]question),
	}
}

// mayAsk reports whether an address is new, and the round has room for it.
func (r *sentinelRound) mayAsk(address string) bool {
	return !r.asked[address] && len(r.received)+len(r.pending) < maxSentinelsAsked
}

// ask sends the question. It may outlast the round, so that a slow sentinel is not taken for a
// silent one for ever. Its own timeout ends it, and so does closing the sentinel.
func (r *sentinelRound) ask(ctx context.Context, s *sentinel, q question) {
	r.asked[s.conn.target.Address] = true
	r.pending[s] = q
	if q.isAlias {
		r.aliases++
	}
	go func() { r.votes <- s.ask(context.WithoutCancel(ctx)) }()
}

// next waits for a vote. It reports false if none is left, or ctx has ended.
func (r *sentinelRound) next(ctx context.Context) bool {
	if len(r.pending) == 0 {
		return false
	}
	select {
	case v := <-r.votes:
		v.isAlias = r.pending[v.from].isAlias
		delete(r.pending, v.from)
		r.received = append(r.received, v)
		return true
	case <-ctx.Done():
		return false
	}
}

// expectsMore reports whether a sentinel that has yet to answer is likely to.
func (r *sentinelRound) expectsMore() bool {
	for s, q := range r.pending {
		if !q.isDown && !s.silent.Load() {
			return true
		}
	}
	return false
}

// giveUp marks the pending sentinels as silent, so that later rounds do not wait for them.
func (r *sentinelRound) giveUp() {
	for s := range r.pending {
		s.silent.Store(true)
	}
}
