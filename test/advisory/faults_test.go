//go:build linux

package advisory

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// outcome is what a fault does to one lock.
type outcome struct {
	// Passed reports whether a rival, who asks after the fault, acquires the lock.
	Passed bool
	view
}

var (
	kept          = outcome{view: view{Wrote: true}}
	passed        = outcome{Passed: true}
	passedAndTold = outcome{Passed: true, view: view{Told: true}}
	bothWrite     = outcome{Passed: true, view: view{Wrote: true}}
)

// scene is what a fault can act on. Only the holder connects through the proxy.
type scene struct {
	ctx    context.Context
	server *pgserver.Server
	proxy  *faultproxy.Proxy
	holder *holder
}

func (s scene) cut() error     { s.proxy.Cut(); return nil }
func (s scene) restart() error { return s.server.Restart(s.ctx) }
func (s scene) silence() error { return s.setMode(faultproxy.Hold) }
func (s scene) heal() error    { return s.setMode(faultproxy.Pass) }
func (s scene) freeze() error  { return s.holder.Freeze() }
func (s scene) thaw() error    { return s.holder.Thaw() }
func (s scene) kill() error    { return s.holder.Kill() }

func (s scene) setMode(m faultproxy.Mode) error {
	s.proxy.SetMode(faultproxy.ToServer, m)
	s.proxy.SetMode(faultproxy.ToClient, m)
	return nil
}

type fault struct {
	// settings are options for the server.
	settings []string
	// pooled puts PgBouncer in transaction mode between the server and all clients.
	pooled bool
	// begin runs before the rivals ask for the locks, and end runs after they have their answers. Both may be nil.
	begin, end func(scene) error
	// fatal means that the holder does not survive.
	fatal bool
	want  map[kind]outcome
}

var faults = map[string]fault{
	"dropped connection": {
		begin: scene.cut,
		want:  map[kind]outcome{lease: kept, session: passed, transaction: passed},
	},
	"restart": {
		begin: scene.restart,
		want:  map[kind]outcome{lease: kept, session: passed, transaction: passed},
	},
	"silent network": {
		begin: scene.silence, end: scene.heal,
		want: map[kind]outcome{lease: passedAndTold, session: kept, transaction: kept},
	},
	"frozen holder": {
		begin: scene.freeze, end: scene.thaw,
		want: map[kind]outcome{lease: passedAndTold, session: kept, transaction: kept},
	},
	"frozen holder with idle timeouts": {
		settings: []string{"--idle_session_timeout=5s", "--idle_in_transaction_session_timeout=5s"},
		begin:    scene.freeze, end: scene.thaw,
		want: map[kind]outcome{lease: passedAndTold, session: passed, transaction: passed},
	},
	"crashed holder": {
		begin: scene.kill, fatal: true,
		want: map[kind]outcome{lease: passed, session: passed, transaction: passed},
	},
	// The rival gets the server connection that the holder has used, and a session may lock the same key twice.
	"PgBouncer": {
		pooled: true,
		want:   map[kind]outcome{lease: kept, session: bothWrite, transaction: kept},
	},
}

// One process holds all three locks, so that they meet the very same fault.
func TestLocksUnderFaults(t *testing.T) {
	testaid.Nightly(t, "the rivals wait for longer than a TTL")
	need.Installed(t, need.Postgres)
	for name, f := range faults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := f.run(t)
			for _, k := range kinds {
				t.Logf("%-11s %+v", k, got[k])
				if got[k] != f.want[k] {
					t.Errorf("%s: want %+v", k, f.want[k])
				}
			}
		})
	}
}

func (f fault) run(t *testing.T) map[kind]outcome {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	s := scene{ctx: ctx, server: startServer(ctx, t, f.settings)}
	s.proxy = fixture.Proxy(t, s.server.Addr())
	rivalsURL := s.server.URL("")
	holdersURL := strings.Replace(rivalsURL, s.server.Addr(), s.proxy.Addr(), 1)
	if f.pooled {
		rivalsURL = startBouncer(ctx, t, s.server)
		holdersURL = rivalsURL
	}
	s.holder = startHolder(t, holdersURL)

	if f.begin != nil {
		fixture.Must(t, f.begin(s))
	}
	acquired := compete(ctx, t, rivalsURL, s.holder.deadlines)
	if f.end != nil {
		fixture.Must(t, f.end(s))
	}
	var views map[kind]view
	if !f.fatal {
		views = s.holder.finish(t)
	}
	got := map[kind]outcome{}
	for i, k := range kinds {
		got[k] = outcome{Passed: acquired[i], view: views[k]}
	}
	return got
}

// compete lets a rival wait for each lock, and reports which of the kinds they acquired. They keep those
// until the test ends. No rival may succeed before the holder's deadline.
func compete(ctx context.Context, t *testing.T, server string, deadlines map[kind]time.Time) []bool {
	acquired := make([]bool, len(kinds))
	var rivals sync.WaitGroup
	defer rivals.Wait()
	for i, k := range kinds {
		rival, err := k.open(ctx, server)
		fixture.Must(t, err)
		t.Cleanup(func() { _ = rival.close(context.Background()) }) // an idle timeout may have ended its session
		rivals.Go(func() {
			began := time.Now()
			if acquired[i], err = rival.acquire(ctx); err != nil {
				t.Errorf("%s: the rival failed: %v", k, err)
			}
			if !acquired[i] {
				return
			}
			t.Logf("%-11s passed after %v", k, time.Since(began).Round(time.Millisecond))
			if early := time.Until(deadlines[k]); early > 0 {
				t.Errorf("%s: passed %v before the holder's deadline", k, early)
			}
		})
	}
	return acquired
}

// startServer starts a server with a database for each kind.
func startServer(ctx context.Context, t *testing.T, settings []string) *pgserver.Server {
	server, err := pgserver.Start(ctx, settings...)
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, server.Stop()) })
	conn, err := pgx.Connect(ctx, server.URL("postgres"))
	fixture.Must(t, err)
	for _, k := range kinds {
		_, failed := conn.Exec(ctx, "CREATE DATABASE "+pgx.Identifier{string(k)}.Sanitize())
		err = errors.Join(err, failed)
	}
	fixture.Must(t, errors.Join(err, conn.Close(ctx)))
	return server
}

// startBouncer returns a URL that lacks only the name of the database.
func startBouncer(ctx context.Context, t *testing.T, server *pgserver.Server) string {
	need.Installed(t, need.PgBouncer)
	url, stop, err := server.Bouncer(ctx, "")
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, stop()) })
	return url
}
