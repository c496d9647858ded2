//go:build linux

package compat

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/test/internal/fixture"
)

// TestStoredTraces makes the stored leases and holds expire by the servers' clocks, so that only their traces are left.
// A lock must then be disputed if its holder's clock gives it more time, and free otherwise.
func TestStoredTraces(t *testing.T) {
	forEachRelease(t, releasesSince(v011), func(t *testing.T, r release) {
		for _, st := range []store{redis, bestEffort, postgres} {
			t.Run(st.name, func(t *testing.T) {
				folder := r.path("stored", st.name)
				s := st.restore(t, folder)
				c := s.client(today(t), "").With("REDLOCK_MAX_TTL=30m")
				if s.isPostgres() {
					endPause(t, c)
				}
				stored := map[string]cliproc.Lock{}
				for _, l := range cliproc.Locks(t, readText(t, folder+"/list.jsonl")) {
					stored[l.Name] = l
				}
				// Each list has an exclusive lease, readers and a reservation. The first also has a hold without a date.
				for _, name := range []string{"invoice/42 ü%", "report", "leap-day", "kept"} {
					s.expire(t, name, time.Now())
					c.Want(t, exitHeld, "run", "-n", name, "true")
					got, want := status(t, c, name), stored[name]
					if !got.Disputed || got.Owner != want.Owner || got.Token != want.Token || got.Readers != want.Readers || got.Kept != want.Kept {
						t.Errorf("%s is %+v, want a dispute about %+v", name, got, want)
					}
				}
				for _, name := range []string{"leader", "shared", "succeeded"} {
					s.expire(t, name, time.Now().AddDate(-5, 0, 0)) // a leap day's reservation lasts for up to four years
					c.Want(t, 0, "run", "-n", name, "true")
				}
			})
		}
	})
}

// traceDates matches the start of a trace on Redis: the id, the expiry, the TTL and the holder's wall clock.
var traceDates = regexp.MustCompile(`^(\S+) \d+ (\d+) \d+`)

// expire makes the leases and the hold of a name look as if they had expired a minute ago. Their traces have the true
// time of the recording as the holder's wall clock, which is moved to renewed.
func (s servers) expire(t *testing.T, name string, renewed time.Time) {
	expiry := time.Now().Add(-time.Minute)
	if s.isPostgres() {
		_, err := s.connectSQL(t).Exec(t.Context(), `UPDATE locks_redlock.leases
			SET expires = $2, state = regexp_replace(state, '^(\S+ \d+) \d+', '\1 ' || $3) WHERE name = $1`,
			[]byte(name), expiry, fmt.Sprint(renewed.UnixMilli()))
		fixture.Must(t, err)
	}
	for _, master := range s.masters {
		for _, key := range keys(t, master, "redlock:{"+name+"}*") {
			isTrace := editTraces(t, master, key, func(trace, score string) (string, string) {
				if score != "0" { // a reader's score is its expiry
					score = fmt.Sprint(expiry.UnixMilli())
				}
				return traceDates.ReplaceAllString(trace, fmt.Sprintf("${1} %d ${2} %d", expiry.UnixMilli(), renewed.UnixMilli())), score
			})
			if !isTrace {
				do(t, master, "DEL", key)
			}
		}
	}
}

// editTraces replaces each trace in a Redis key, and reports whether the key is one for traces. Only those in a sorted set
// have a score.
func editTraces(t *testing.T, server *redisserver.Server, key string, edit func(trace, score string) (string, string)) bool {
	switch {
	case strings.HasSuffix(key, "}:trace"):
		trace, _ := edit(do(t, server, "GET", key).(string), "")
		do(t, server, "SET", key, trace, "KEEPTTL")
	case strings.HasSuffix(key, "}:traces"):
		members := do(t, server, "ZRANGE", key, "0", "-1", "WITHSCORES").([]any)
		for i := 0; i < len(members); i += 2 {
			old := members[i].(string)
			trace, score := edit(old, members[i+1].(string))
			do(t, server, "ZADD", key, score, trace) // this comes first, because an empty set would lose its TTL
			if trace != old {
				do(t, server, "ZREM", key, old)
			}
		}
	default:
		return false
	}
	return true
}

// recordedBoot replaces the boot id in recorded traces. With its own id, the recording machine would judge them by its
// uptime, and so get other results than every other machine.
const recordedBoot = "0000b007"

// hideBoot puts recordedBoot in place of this machine's boot id, of which a trace has the first digits.
func hideBoot(t *testing.T, text string) string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	fixture.Must(t, err)
	return regexp.MustCompile(fmt.Sprintf(`\b%s\b`, id[:len(recordedBoot)])).ReplaceAllString(text, recordedBoot)
}

// hideBootOnRedis applies hideBoot to all traces, and to the name of their index.
func hideBootOnRedis(t *testing.T, server *redisserver.Server) {
	for _, key := range keys(t, server, "*") {
		editTraces(t, server, key, func(trace, score string) (string, string) { return hideBoot(t, trace), score })
		if hidden := hideBoot(t, key); hidden != key {
			do(t, server, "RENAME", key, hidden)
		}
	}
}
