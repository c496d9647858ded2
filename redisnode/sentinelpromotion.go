package redisnode

import (
	"net"
	"strconv"
	"time"

	"example.com/redlock/internal/monotime"
)

// promotion is the age of a failover, and when the client has learned that.
type promotion struct {
	age     time.Duration
	learned monotime.Instant
}

// decodePromotedAgo reads from the reply to SENTINEL MASTER how long ago master was promoted. It
// returns 0 if there was no failover, or the reply does not tell.
func decodePromotedAgo(master string, details map[string]string) time.Duration {
	// A sentinel resets this time when it switches masters.
	millis, err := strconv.ParseInt(details["role-reported-time"], 10, 64)
	switch {
	case err != nil, millis < 0, details["config-epoch"] == "0":
		return 0
	case net.JoinHostPort(details["ip"], details["port"]) != master:
		// The leader of a failover names the new master at once, but switches only when the replicas follow that.
		return time.Millisecond
	}
	return time.Duration(max(millis, 1)) * time.Millisecond
}

// oldestPromotion returns the greatest age that a vote for master reports. A smaller one may come
// from a sentinel that has just restarted, or from a leader that waits for a slow replica.
func oldestPromotion(votes []vote, master masterTerm) (age time.Duration) {
	for _, v := range votes {
		if v.names(master) {
			age = max(age, v.promotedAgo)
		}
	}
	return age
}

func (s *sentinels) recordPromotion(votes []vote, master masterTerm) {
	if age := oldestPromotion(votes, master); age > 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.promotion = promotion{age, s.now()}
	}
}

// promotedAgo returns HelloReply.PromotedAgo.
func (s *sentinels) promotedAgo() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.promotion.age == 0 {
		return 0
	}
	return s.promotion.age + s.now().Sub(s.promotion.learned)
}
