package postgres

import (
	"context"
	"time"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/monotime/hostclock"
)

// A store calls the SQL function tidy every tidyEvery operations, which is about half of the rows that a call reads, so
// that it deletes faster than it adds. It also does so every tidyInterval while in use, and every tidyRest in a backlog.
const tidyEvery, tidyInterval, tidyRest = 256, 5 * time.Second, 100 * time.Millisecond

// tidyIsDue counts n operations, and reports whether their request should tidy. The first does, because many processes
// acquire only one lock.
func (s *store) tidyIsDue(n int) bool {
	round := 1 + s.tries.Add(int64(n))/tidyEvery + int64(time.Since(s.created)/tidyInterval)
	return s.tidyRound.Swap(round) != round
}

// tidySQL returns a statement that gives the row "more" or none. After a jump of this machine's clock it spares the last
// day, because the server's clock may have jumped too, and live leases would then look ended by both.
func (s *store) tidySQL() string {
	s.jumpsMu.Lock()
	defer s.jumpsMu.Unlock()
	clocks, before := driver.ReadClocks(), "now()"
	if !s.jumps.Steady(hostclock.Read(time.Now())) {
		before += " - interval '1 day'"
	}
	return s.schema.grantingSQL(clocks) + s.schema.expand("SELECT 'more' WHERE @.tidy("+before+")")
}

// tidyBacklog runs in the background. It is not repeated after an error, so it adds nothing to the cost of an outage.
func (s *store) tidyBacklog() {
	ctx, cancel := context.WithTimeout(s.lifeCtx, tidyInterval)
	defer cancel()
	rows, err := s.withoutSpare().route.request(ctx, kindQuery, s.opening+"SET LOCAL synchronous_commit = off; "+s.tidySQL())
	if err == nil && len(rows) > 0 {
		s.backlog.Reset(tidyRest)
	}
}

// tidyAsHolder follows a renewal, and tidies once a minute, because the client may never try another lock.
func (s *store) tidyAsHolder() {
	if minute := int64(time.Since(s.created) / time.Minute); s.tidyMinute.Swap(minute) != minute {
		s.backlog.Reset(0)
	}
}
