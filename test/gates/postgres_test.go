//go:build linux

package gates

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/fixture"
)

// server is the PostgreSQL of all tests of this package, started by the first
// that needs it and stopped by TestMain.
var server struct {
	sync.Mutex // guards Server
	*pgserver.Server
}

// postgres starts the server if it does not run, and opens a database of its own
// for t.
func postgres(t *testing.T) *sql.DB { return newPostgres(t) }

func newPostgres(t testing.TB) *sql.DB {
	t.Helper()
	need.Installed(t, need.Postgres)
	server.Lock()
	defer server.Unlock()
	if server.Server == nil {
		var err error
		server.Server, err = pgserver.Start(bounded(t), "--max_connections=200")
		fixture.Must(t, err)
	}
	admin := openDB(t, "pgx", server.URL("postgres"))
	admin.SetMaxIdleConns(0)
	name := fmt.Sprintf("t%d", time.Now().UnixNano())
	if _, err := admin.Exec("CREATE DATABASE " + name); err != nil {
		t.Fatal(err)
	}
	return openDB(t, "pgx", server.URL(name))
}

func nameOf(t testing.TB, db *sql.DB) (name string) {
	t.Helper()
	fixture.Must(t, db.QueryRow("SELECT current_database()").Scan(&name))
	return name
}

// urlOf returns the address of db, which is a database on the shared server.
func urlOf(t testing.TB, db *sql.DB) string { return server.URL(nameOf(t, db)) }

// eachRoute runs a test with a new database, and a URL that leads to it directly or through PgBouncer in transaction mode.
func eachRoute(t *testing.T, test func(t *testing.T, d database, url string)) {
	t.Run("directly", func(t *testing.T) {
		t.Parallel()
		d := postgresKind.create(t)
		test(t, d, urlOf(t, d.db))
	})
	t.Run("through PgBouncer", func(t *testing.T) {
		t.Parallel()
		need.Installed(t, need.PgBouncer)
		d := postgresKind.create(t)
		url, stop, err := server.Bouncer(bounded(t), nameOf(t, d.db))
		fixture.Must(t, err)
		t.Cleanup(func() { fixture.Must(t, stop()) })
		test(t, d, url)
	})
}

func openDB(t testing.TB, driver, dsn string) *sql.DB {
	t.Helper()
	db, err := sql.Open(driver, dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}

func stopPostgres() error {
	server.Lock()
	defer server.Unlock()
	if server.Server == nil {
		return nil
	}
	return server.Stop()
}

// bounded is a context for what must not take for ever.
func bounded(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func hasCode(err error, code string) bool {
	var state interface{ SQLState() string }
	return errors.As(err, &state) && strings.HasPrefix(state.SQLState(), code)
}
