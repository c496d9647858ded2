package redisnode

import (
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

func TestTheAgeOfAPromotion(t *testing.T) {
	const old, next = "10.0.0.1", "10.0.0.2"
	answer := func(named, monitored, epoch, millis string) vote {
		master := named + ":6379"
		details := map[string]string{"ip": monitored, "port": "6379", "config-epoch": epoch, "role-reported-time": millis}
		return vote{Naming: protocol.Naming{Master: master}, promotedAgo: decodePromotedAgo(master, details)}
	}
	leader, follower := answer(next, old, "2", "90000"), answer(next, next, "2", "700")
	for name, tt := range map[string]struct {
		votes []vote
		want  time.Duration
	}{
		"a new set-up":                {[]vote{answer(next, next, "0", "20")}, 0},
		"SENTINEL MASTER is refused":  {[]vote{answer(next, "", "", "")}, 0},
		"a clock was set back":        {[]vote{answer(next, next, "2", "-5000")}, 0},
		"in this millisecond":         {[]vote{answer(next, next, "2", "0")}, time.Millisecond},
		"the leader has not switched": {[]vote{leader}, time.Millisecond},
		"the leader and a follower":   {[]vote{follower, leader}, 700 * time.Millisecond},
		"one has not heard of it":     {[]vote{answer(old, old, "1", "90000"), follower}, 700 * time.Millisecond},
		"one has restarted":           {[]vote{answer(next, next, "2", "5"), answer(next, next, "2", "60000")}, time.Minute},
	} {
		if got := oldestPromotion(tt.votes, masterTerm{address: next + ":6379"}); got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}
