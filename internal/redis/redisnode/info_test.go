package redisnode

import (
	"testing"
	"time"
)

func TestAFlushIsRuledOutOnlyByStatistics(t *testing.T) {
	const others = "# Commandstats\r\ncmdstat_eval:calls=2,usec=90\r\n"
	for reply, want := range map[any]bool{
		nil:                  true,
		"# Commandstats\r\n": true,
		others:               false,
		others + "cmdstat_flushall:calls=0,usec=0,rejected_calls=1\r\n": false,
		others + "cmdstat_flushdb:calls=10,usec=5\r\n":                  true,
		others + "cmdstat_swapdb:calls=1,usec=5\r\n":                    true,
	} {
		if got := mayHaveFlushed(reply); got != want {
			t.Errorf("mayHaveFlushed(%q) = %v, want %v", reply, got, want)
		}
	}
}

func TestTheStartOfAServerIsRoundedUp(t *testing.T) {
	now := time.Unix(1000, 5e8).UnixMicro()
	for uptime, want := range map[string]int64{"100": time.Unix(901, 0).UnixMicro(), "": 0, "-3": 0} {
		if got := startOf(map[string]string{"uptime_in_seconds": uptime}, now); got != want {
			t.Errorf("uptime %q: got %d, want %d", uptime, got, want)
		}
	}
}
