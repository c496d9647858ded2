package redisnode

import (
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

func TestTheAgeOfAPromotion(t *testing.T) {
	const old, next = "10.0.0.1", "10.0.0.2"
	answer := func(ip, epoch, millis string) vote {
		master := ip + ":6379"
		details := map[string]string{"ip": ip, "port": "6379", "config-epoch": epoch, "role-reported-time": millis}
		return vote{Naming: protocol.Naming{Master: master}, promotedAgo: new(sentinel).promotedAgo(t.Context(), master, details)}
	}
	follower := answer(next, "2", "700")
	for name, tt := range map[string]struct {
		votes []vote
		want  time.Duration
	}{
		"a new set-up":               {[]vote{answer(next, "0", "20")}, 0},
		"SENTINEL MASTER is refused": {[]vote{answer(next, "", "")}, 0},
		"a clock was set back":       {[]vote{answer(next, "2", "-5000")}, 0},
		"in this millisecond":        {[]vote{answer(next, "2", "0")}, time.Millisecond},
		"one has not heard of it":    {[]vote{answer(old, "1", "90000"), follower}, 700 * time.Millisecond},
		"one has restarted":          {[]vote{answer(next, "2", "5"), answer(next, "2", "60000")}, time.Minute},
	} {
		if got := oldestPromotion(tt.votes, masterTerm{address: next + ":6379"}); got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}

func TestALateRoundDoesNotHideAPromotion(t *testing.T) {
	s := newSentinels(target{}, nil)
	for _, age := range []time.Duration{time.Hour, time.Second, time.Hour, 0} {
		s.recordPromotion([]vote{{promotedAgo: age}}, masterTerm{})
	}
	if got := s.promotedAgo(); got < time.Second || got >= time.Hour {
		t.Errorf("promoted %v ago, want about a second", got)
	}
}
