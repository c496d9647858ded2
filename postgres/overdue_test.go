//go:build linux

package postgres

import (
	"context"
	"testing"
)

// endlessCheck is a driver.Watched whose check lasts as long as the test.
type endlessCheck struct {
	begun chan struct{}
	over  <-chan struct{}
}

func (endlessCheck) Received() uint64 { return 0 }

func (c endlessCheck) Check(context.Context, func() bool) {
	close(c.begun)
	<-c.over
}

// occupyWatchdog keeps the watchdog from opening connections, for tests that count logins. On a busy
// machine, any reply can be late enough to trigger a check.
func (s setup) occupyWatchdog(st *store) {
	c := endlessCheck{make(chan struct{}), s.Context().Done()}
	defer st.route.pool.watchdog.Watch(s.Context(), c)()
	<-c.begun
}

func TestCheckLogsInOnlyIfEveryClientCould(t *testing.T) {
	for ours, want := range map[int]bool{10: true, 20: false} {
		share := connectionLimit{Allowed: 97, Used: 60 + ours, Ours: ours}.usedShare()
		loggedIn := false
		p := &pool{source: func(context.Context) (session, error) {
			loggedIn = true
			return nil, errCrowded
		}}
		p.usage.Store(&share)
		sentRequest{pool: p}.Check(t.Context(), nil)
		if loggedIn != want {
			t.Errorf("with %d sessions beside 60 of an application, the check logs in: %v, want %v", ours, loggedIn, want)
		}
	}
}

// A new connection answers at once here, although the old one is not dead.
func TestRequestThatTheServerWorksOnKeepsItsConnection(t *testing.T) {
	t.Parallel()
	for name, vary := range map[string]func(setup) setup{
		"directly":                 func(s setup) setup { return s },
		"behind a pooler":          setup.bounced,
		"without track_activities": func(s setup) setup { return s.at(s.url + "?track_activities=off") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := vary(blankSetup(t))
			st, _ := s.store()
			s.must(st.queryJSON(t.Context(), "SELECT pg_sleep(1)", nil))
		})
	}
}
