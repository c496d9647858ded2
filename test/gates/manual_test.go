//go:build linux

package gates

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/locktest"
	"example.com/redlock/test/internal/fixture"
)

// sellApples is the example in docs/gates.md.
func sellApples(ctx context.Context, lk *redlock.Locker, url string) error {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return err
	}
	config.RuntimeParams["idle_in_transaction_session_timeout"] = "30s" // ends a frozen holder
	db := stdlib.OpenDB(*config)
	defer db.Close()
	if err := sqlgate.CreateTable(ctx, db); err != nil { // safe at every start
		return err
	}
	gate := sqlgate.New(nil)
	return lk.Do(ctx, "apples", nil, func(ctx context.Context, l *redlock.Lease) error {
		return gate.Do(ctx, db, l.Name(), l.Token(), func(tx *sql.Tx) error {
			var n int
			err := tx.QueryRowContext(ctx, "SELECT count FROM stock WHERE item = 'apples'").Scan(&n)
			if err != nil {
				return err
			}
			_, err = tx.ExecContext(ctx, "UPDATE stock SET count = $1 WHERE item = 'apples'", n-3)
			return err
		})
	})
}

func TestManualShowsAWorkingSQLWrite(t *testing.T) {
	t.Parallel()
	db := postgres(t)
	ctx := bounded(t)
	_, err := db.ExecContext(ctx, "CREATE TABLE stock AS SELECT 'apples' AS item, 10 AS count")
	fixture.Must(t, err)
	lk, _ := locktest.New(t, 3, nil)
	fixture.Must(t, sellApples(ctx, lk, urlOf(t, db)))
	var left int
	fixture.Must(t, db.QueryRowContext(ctx, "SELECT count FROM stock").Scan(&left))
	if left != 7 {
		t.Errorf("%d apples are left, want 7", left)
	}
}

func TestManualShowsTheOptionForOtherDatabases(t *testing.T) {
	t.Parallel()
	db, ctx := defaultMySQL.open(t), bounded(t)
	fixture.Must(t, sqlgate.CreateTable(ctx, db))
	gate := sqlgate.New(&sqlgate.Options{Placeholders: sqlgate.Question})
	fixture.Must(t, gate.Do(ctx, db, "apples", 1, func(*sql.Tx) error { return nil }))
}

func TestManualShowsTheErrorOfALateWrite(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		work := func(*sql.Tx) error { return nil }
		fixture.Must(t, d.gate.Do(ctx, d.db, "apples", 34, work))
		err := d.gate.Do(ctx, d.db, "apples", 33, work)
		if !errors.Is(err, fence.ErrStale) {
			t.Fatalf("got %v, want ErrStale", err)
		}
		wantInManual(t, "```\n"+err.Error()+"\n```\n")
	})
}

func wantInManual(t *testing.T, text string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/gates.md")
	fixture.Must(t, err)
	if !strings.Contains(string(page), text) {
		t.Errorf("docs/gates.md does not show:\n%s", text)
	}
}
