package redisnode

import (
	"context"
	"net"
	"strconv"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// promotion is the age of a failover at the time when the client learned of it. An age of 0 means that none is known.
type promotion struct {
	age     time.Duration
	learned monotime.Instant
}

func (p promotion) ageAt(now monotime.Instant) time.Duration {
	if p.age == 0 {
		return 0
	}
	return p.age + now.Sub(p.learned)
}

// promotedAgo returns how long ago master was promoted, given the sentinel's reply to SENTINEL MASTER.
// It returns 0 if there was no failover, or the sentinel does not tell.
func (s *sentinel) promotedAgo(ctx context.Context, master string, details map[string]string) time.Duration {
	if epoch := details["config-epoch"]; epoch == "" || epoch == "0" {
		return 0
	}
	if describes(details, master) {
		return timeInRole(details) // a sentinel resets it when it switches masters
	}
	// The leader of a failover lists the new master as a replica until the others have synced, which may take minutes.
	replies, _ := s.conn.doAll(ctx, "", []string{"SENTINEL", "REPLICAS", s.conn.target.Master})
	replicas, _ := replies[0].([]any)
	for _, replica := range replicas {
		if fields := resp.Pairs(replica); describes(fields, master) {
			return timeInRole(fields)
		}
	}
	if len(replicas) > 0 { // it has switched between the two questions
		return time.Millisecond
	}
	return 0
}

func describes(fields map[string]string, address string) bool {
	return net.JoinHostPort(fields["ip"], fields["port"]) == address
}

// timeInRole is how long a sentinel has seen a server in its present role, or 0 if that is unknown.
func timeInRole(fields map[string]string) time.Duration {
	millis, err := strconv.ParseInt(fields["role-reported-time"], 10, 64)
	if err != nil || millis < 0 {
		return 0
	}
	return time.Duration(max(millis, 1)) * time.Millisecond
}

// oldestPromotion returns the greatest age that a vote for master reports. A smaller one may come
// from a sentinel that has just restarted, or from a leader that has just switched.
func oldestPromotion(votes []vote, master masterTerm) (age time.Duration) {
	for _, v := range votes {
		if v.names(master) {
			age = max(age, v.promotedAgo)
		}
	}
	return age
}

// recordPromotion keeps the most recent promotion, because rounds may end out of order.
func (s *sentinels) recordPromotion(votes []vote, master masterTerm) {
	age := oldestPromotion(votes, master)
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if known := s.promotion.ageAt(now); age > 0 && (known == 0 || age < known) {
		s.promotion = promotion{age, now}
	}
}

// promotedAgo returns HelloReply.PromotedAgo.
func (s *sentinels) promotedAgo() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.promotion.ageAt(s.now())
}
