package client

import (
	"testing"
	"time"

	"example.com/redlock/internal/monotime"
)

var drift = monotime.Drift{Rate: 0.01, Floor: 2 * time.Millisecond}

// Another library added the drift to the validity.
// Faults: B17.
func TestDriftIsSubtractedFromTheValidity(t *testing.T) {
	const ttl, elapsed = 10 * time.Second, time.Second
	s := runScenario(t, "begin nodes=1", "at 1s A acquire granted")
	left := s.ValidUntil().Sub(s.now)
	// 10 s - 1 s - (100 ms + 2 ms), and 250 ms for an unnoticed step.
	if want := 8898*time.Millisecond - 250*time.Millisecond; left != want {
		t.Errorf("validity %v, want %v", left, want)
	}
	if left >= ttl-elapsed {
		t.Errorf("validity %v is not below TTL - elapsed", left)
	}
}

func TestMarginOfShortTTLs(t *testing.T) {
	for ttl, want := range map[time.Duration]time.Duration{
		20 * time.Millisecond:  3200 * time.Microsecond, // 0.2 + 2 + 1
		300 * time.Millisecond: 20 * time.Millisecond,   // 3 + 2 + 15
		10 * time.Second:       352 * time.Millisecond,
		30 * time.Second:       552 * time.Millisecond,
	} {
		if got := drift.Margin(ttl); got != want {
			t.Errorf("margin of %v is %v, want %v", ttl, got, want)
		}
	}
}

// Faults: B19.
func TestAQuorumThatCameAfterTheTTLIsLost(t *testing.T) {
	for _, delay := range []string{"600ms", "950ms", "1050ms"} {
		s := runScenario(t, "begin ttl=1s min=500ms", "at "+delay+" ABC acquire granted")
		if s.Held() || s.Verdict().Reason != ReasonLate {
			t.Errorf("all grants after %v of a TTL of 1 s: held %t, %+v", delay, s.Held(), s.Verdict())
		}
	}
}

// Faults: B48.
func TestEachExtensionCountsFromItsOwnSend(t *testing.T) {
	const ttl = 10 * time.Second
	s := runScenario(t, "begin nodes=1", "A acquire granted")
	sent := s.now
	for i := range 100 {
		// The intervals vary, so that adding any fixed interval to the previous expiry would fail the test.
		sent = sent.Add(2900 * time.Millisecond)
		if i < 50 {
			sent = sent.Add(300 * time.Millisecond)
		}
		s.now = sent
		s.do("extend")
		s.now = sent.Add(time.Millisecond)
		s.do("A extend done")
		if left := s.ValidUntil().Sub(sent); left < ttl*95/100 || left >= ttl {
			t.Fatalf("validity after extension %d is %v", i+1, left)
		}
	}
}

// Faults: B20.
func TestQuorumSizeIncludesUnreachableNodes(t *testing.T) {
	for n, want := range map[int]int{1: 1, 2: 2, 3: 2, 4: 3, 5: 3, 6: 4, 7: 4} {
		if got := Majority(n); got != want {
			t.Errorf("majority of %d is %d, want %d", n, got, want)
		}
	}
	// Three of five nodes are unreachable, and the remaining two must not count as a quorum.
	if s := runScenario(t, "begin nodes=5", "DE acquire granted", "ABC acquire down"); s.Held() || s.Tries() != 1 {
		t.Errorf("two of five: held %t, %d rounds lost", s.Held(), s.Tries())
	}
}

// A derived time that comes out as zero must not turn into a busy loop, or into
// a command that a server refuses.
// Faults: B36.
func TestDerivedTimesAreNeverZero(t *testing.T) {
	for _, rnd := range []uint64{0, 1, 1 << 63, 1<<64 - 1} {
		for _, d := range []time.Duration{0, 1, time.Millisecond, time.Hour} {
			for try := range 70 {
				for _, held := range []bool{false, true} {
					if got := backoff(try, d, held, d, rnd); got <= 0 {
						t.Fatalf("backoff(%d, %v, %v) = %v", try, d, held, got)
					}
				}
			}
			if got := renewalRetryDelay(d, rnd); got < time.Millisecond {
				t.Fatalf("renew again with %v left: %v", d, got)
			}
		}
	}
	s := runScenario(t, "begin nodes=1 ttl=20ms min=1ms renews", "A acquire granted")
	for range 100 {
		if every := s.Due().Sub(s.now); every < 5*time.Millisecond || every > 20*time.Millisecond/3 {
			t.Fatalf("renew every %v", every)
		}
		s.do("due")
		s.do("A extend done")
	}
}

// Faults: B71.
func TestBackoffsAreSpread(t *testing.T) {
	const clients = 20
	seen := map[time.Duration]bool{}
	for i := range uint64(clients) {
		seen[backoff(6, time.Millisecond, false, 0, i*0x9E3779B97F4A7C15)] = true
	}
	if len(seen) < clients-1 {
		t.Errorf("%d clients that lose together have %d different back-offs, want at least %d", clients, len(seen), clients-1)
	}
}

// TestBackoffHasNoState: the strategy is a function, so no call can use up
// the tries of another.
// Faults: B72.
func TestBackoffHasNoState(t *testing.T) {
	const rnd = 0x9E3779B97F4A7C15 // large, so that the back-off depends on the limit
	for try := range 10 {
		first := backoff(try, time.Millisecond, false, 0, rnd)
		backoff(9, time.Second, true, time.Second, 7)
		if again := backoff(try, time.Millisecond, false, 0, rnd); again != first {
			t.Errorf("try %d: %v, then %v", try, first, again)
		}
	}
}

// Faults: B73.
func TestBackoffGrowsToItsCap(t *testing.T) {
	const most = 1<<64 - 1 // the samples are spread over the whole range of rnd
	for _, c := range []struct {
		try       int
		held      bool
		remaining time.Duration
		atMost    time.Duration
	}{
		{0, false, 0, time.Millisecond},
		{3, false, 0, 8 * time.Millisecond},
		{7, false, 0, 128 * time.Millisecond},
		{10, false, 0, 128 * time.Millisecond},
		{60, false, 0, 128 * time.Millisecond},
		{12, true, time.Hour, 512 * time.Millisecond},
		{60, true, time.Hour, 512 * time.Millisecond},
		{60, true, 100 * time.Millisecond, 101 * time.Millisecond},
	} {
		var longest time.Duration
		for i := range uint64(2000) {
			longest = max(longest, backoff(c.try, 0, c.held, c.remaining, i*(most/1999)))
		}
		if longest > c.atMost || longest < c.atMost*9/10 {
			t.Errorf("%+v: longest back-off %v, want about %v", c, longest, c.atMost)
		}
	}
}
