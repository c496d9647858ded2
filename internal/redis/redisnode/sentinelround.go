package redisnode

import (
	"context"
	"time"

	"example.com/redlock/internal/redis/redisnode/internal/redisurl"
)

// maxSentinelsAsked bounds a round: the hosts of the URL, and as many again.
const maxSentinelsAsked = 2 * redisurl.MaxHosts

// sentinelRound is one question to several sentinels. It belongs to one goroutine.
type sentinelRound struct {
	votes    chan vote
	received []vote
	// asked has the addresses that this round has asked.
	asked map[string]bool
	// pending has the sentinels that have not answered yet.
	pending map[*sentinel]bool
	// aliases has the further addresses of listed names that were asked.
	aliases map[string]bool
	// retryAt is the latest of those in received.
	retryAt time.Time
}

func newSentinelRound() *sentinelRound {
	return &sentinelRound{
		votes: make(chan vote, maxSentinelsAsked), pending: make(map[*sentinel]bool),
		asked: make(map[string]bool), aliases: make(map[string]bool),
	}
}

// mayAsk reports whether an address is new, and the round has room for it.
func (r *sentinelRound) mayAsk(address string) bool {
	return !r.asked[address] && len(r.received)+len(r.pending) < maxSentinelsAsked
}

// ask sends the question. It may outlast the round, so that a slow sentinel is not taken for a
// silent one for ever. Its own timeout ends it, and so does closing the sentinel.
func (r *sentinelRound) ask(ctx context.Context, s *sentinel) {
	r.asked[s.conn.target.Address] = true
	r.pending[s] = true
	go func() { r.votes <- s.ask(context.WithoutCancel(ctx)) }()
}

// next waits for a vote. It reports false if none is left, or ctx has ended.
func (r *sentinelRound) next(ctx context.Context) bool {
	if len(r.pending) == 0 {
		return false
	}
	select {
	case v := <-r.votes:
		v.isAlias = r.aliases[v.Sentinel]
		delete(r.pending, v.from)
		r.received = append(r.received, v)
		r.retryAt = later(r.retryAt, v.retryAt)
		return true
	case <-ctx.Done():
		return false
	}
}
