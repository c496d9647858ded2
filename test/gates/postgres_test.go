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

	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

// server is the PostgreSQL of all tests of this package, started by the first
// that needs it and stopped by TestMain.
var server struct {
	sync.Mutex // guards Setup
	*setup.Setup
}

// postgres starts the server if it does not run, and opens a database of its own
// for t.
func postgres(t *testing.T) *sql.DB {
	t.Helper()
	need.Installed(t, need.Postgres)
	server.Lock()
	defer server.Unlock()
	if server.Setup == nil {
		var err error
		server.Setup, err = setup.StartPostgres(bounded(t), "--max_connections=200")
		fixture.Must(t, err)
	}
	admin := openDB(t, "pgx", databaseURL("postgres"))
	name := fmt.Sprintf("t%d", time.Now().UnixNano())
	if _, err := admin.Exec("CREATE DATABASE " + name); err != nil {
		t.Fatal(err)
	}
	return openDB(t, "pgx", databaseURL(name))
}

// databaseURL returns the address of a database on the shared server, which must be running.
func databaseURL(name string) string { return strings.TrimSuffix(server.URLs[0], "postgres") + name }

// urlOf returns the address of db, which is a database on the shared server.
func urlOf(t *testing.T, db *sql.DB) string {
	t.Helper()
	var name string
	fixture.Must(t, db.QueryRow("SELECT current_database()").Scan(&name))
	return databaseURL(name)
}

func openDB(t *testing.T, driver, dsn string) *sql.DB {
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
	if server.Setup == nil {
		return nil
	}
	return server.Stop()
}

// bounded is a context for what must not take for ever.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func hasCode(err error, code string) bool {
	var state interface{ SQLState() string }
	return errors.As(err, &state) && strings.HasPrefix(state.SQLState(), code)
}
