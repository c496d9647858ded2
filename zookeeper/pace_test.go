package zookeeper

import (
	"testing"
	"time"
)

// linkTimes returns when a session connects in the first minute, if each link is dropped after lifetime.
func linkTimes(lifetime, ttl time.Duration, deadlines ...time.Duration) (times []time.Duration) {
	start := time.Now()
	var ends []time.Time
	for _, d := range deadlines {
		ends = append(ends, start.Add(d))
	}
	var series linkSeries
	for at := time.Duration(0); at < time.Minute; at += max(lifetime, series.spacing(ttl, ends)) {
		times = append(times, at)
		series = series.with(start.Add(at))
	}
	return times
}

func countBetween(times []time.Duration, from, to time.Duration) (n int) {
	for _, at := range times {
		if at >= from && at < to {
			n++
		}
	}
	return n
}

func TestBriefLinksAreSpacedOut(t *testing.T) {
	for _, lifetime := range []time.Duration{time.Millisecond, 200 * time.Millisecond, 1500 * time.Millisecond, 2500 * time.Millisecond} {
		times := linkTimes(lifetime, 30*time.Second)
		if n := countBetween(times, 0, 10*time.Second); n > 30 {
			t.Errorf("links of %v: %d before a job gives up, want at most 30", lifetime, n)
		}
		if n := countBetween(times, 20*time.Second, time.Minute); n > 20 {
			t.Errorf("links of %v: %d in 40 s, want at most 20", lifetime, n)
		}
	}
}

func TestALinkIsTriedJustBeforeALeaseEnds(t *testing.T) {
	for _, ttl := range []time.Duration{time.Second, 6 * time.Second, 30 * time.Second} {
		for deadline := 40 * time.Second; deadline < 43*time.Second; deadline += 70 * time.Millisecond {
			if countBetween(linkTimes(time.Millisecond, ttl, deadline), deadline-ttl/100, deadline) == 0 {
				t.Errorf("TTL %v: no link just before the deadline at %v", ttl, deadline)
			}
		}
	}
}

func TestASessionKnowsTheDeadlinesOfItsLeases(t *testing.T) {
	s := parallelSetup(t)
	c := s.client()
	const ttl = 20 * time.Second
	r := job(ttl)
	r.NoRenew = true
	lease := s.hold(c, r)
	for range 2 {
		last := lease.Deadline().Add(-time.Second)
		series := linkSeries{count: 100, first: last.Add(-time.Hour), last: last}
		if got := c.session(ttl).linkSpacing(series); got >= time.Second {
			t.Errorf("the next link is due after %v, but the lease ends after 1 s", got)
		}
		s.want(lease.Extend(s.ctx), nil)
	}
}
