package client

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/internal/monotime"
)

// stampSlack is subtracted from the time since a stamp, to allow for clock jumps that are too small to detect.
const stampSlack = 250 * time.Millisecond

// Stamp records the readings of several clocks during a quarantine. Comparing it with a later Stamp
// shows how much time has passed while no client was watching.
type Stamp struct {
	// Credit is how long the quarantine had lasted before any of the clocks was read.
	Credit time.Duration
	// Client has the clocks of the client's machine.
	Client monotime.Clocks
	// Clocks maps each node's HelloReply.Voter to its time in microseconds since 1970.
	Clocks map[string]int64
}

// bootPrefix tells the client's boot from the voters.
const bootPrefix = "boot:"

// String returns the form that is stored on the node: "<credit in ms> <wall> <voter>=<time> …[ boot:<boot>=<uptime>]".
// The times are in microseconds.
func (s Stamp) String() string {
	text := fmt.Sprintf("%d %d", s.Credit.Milliseconds(), s.Client.Wall*1000)
	for _, voter := range slices.Sorted(maps.Keys(s.Clocks)) {
		text += fmt.Sprintf(" %s=%d", voter, s.Clocks[voter])
	}
	if s.Client.Boot != "" {
		text += fmt.Sprintf(" %s%s=%d", bootPrefix, s.Client.Boot, s.Client.Uptime*1000)
	}
	return text
}

// ParseStamp parses the output of String. For any other text it returns the zero Stamp, which gives no credit.
func ParseStamp(text string) Stamp {
	words := strings.Split(text, " ")
	if len(words) < 3 {
		return Stamp{}
	}
	valid := true
	number := func(digits string, bits int) int64 {
		n, err := strconv.ParseUint(digits, 10, bits)
		valid = valid && err == nil
		return int64(n)
	}
	// The bit sizes ensure that no sum or difference overflows a Duration.
	s := Stamp{Credit: time.Duration(number(words[0], 36)) * time.Millisecond, Clocks: map[string]int64{}}
	s.Client.Wall = number(words[1], 52) / 1000
	for _, word := range words[2:] {
		voter, micros, _ := strings.Cut(word, "=")
		if boot, isBoot := strings.CutPrefix(voter, bootPrefix); isBoot {
			s.Client.Boot, s.Client.Uptime = boot, number(micros, 52)/1000
		} else {
			s.Clocks[voter] = number(micros, 52)
		}
	}
	if !valid {
		return Stamp{}
	}
	return s
}

// Lasted returns a lower bound on how long the quarantine has lasted, using the clock that has advanced
// least between s and now. The result can be too large only if the client's clock and a quorum of the
// nodes' clocks all jump ahead, and the two clients do not share an uptime.
//
// It reports false if s is unusable, because fewer than a quorum of its nodes were read again or a clock
// has gone backwards.
func (s Stamp) Lasted(now Stamp, quorum int, driftRate float64) (time.Duration, bool) {
	least, read := now.Client.Since(s.Client)*1000, 0
	for voter, then := range s.Clocks {
		if micros, ok := now.Clocks[voter]; ok {
			least = min(least, micros-then)
			read++
		}
	}
	if read < quorum || least < 0 {
		return 0, false
	}
	advance := time.Duration(least) * time.Microsecond
	return s.Credit + max(advance-time.Duration(float64(advance)*driftRate)-stampSlack, 0), true
}

// CreditFromStamp compares the stamp that is stored on a node with the clocks that were read now. It
// returns the credit that the client may report. If the stored stamp is of no use, it returns a new
// one to store instead. done is false if too few nodes were read to do either.
func CreditFromStamp(stored string, now Stamp, quorum int, driftRate float64) (credit time.Duration, stamp string, done bool) {
	if lasted, usable := ParseStamp(stored).Lasted(now, quorum, driftRate); usable {
		return lasted, "", true
	}
	if len(now.Clocks) < quorum {
		return 0, "", false
	}
	return 0, now.String(), true
}
