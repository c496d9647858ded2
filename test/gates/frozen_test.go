//go:build linux

package gates

import (
	"database/sql"
	"testing"

	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/test/internal/fixture"
)

// postgresWith returns a function that opens a new database with the parameters of a URL.
func postgresWith(parameters string) func(*testing.T) *sql.DB {
	return func(t *testing.T) *sql.DB { return openDB(t, "pgx", urlOf(t, postgres(t))+"?"+parameters) }
}

// The server cannot tell a frozen process from work that does not return.
func TestSettingsOfTheManualEndAFrozenHolder(t *testing.T) {
	t.Parallel()
	for server, c := range map[string]struct {
		setting, unit string
		open          func(parameters string) func(*testing.T) *sql.DB
		kind          databaseKind
	}{
		"PostgreSQL": {"idle_in_transaction_session_timeout", "s", postgresWith, databaseKind{schema: sqlgate.Schema}},
		"MariaDB":    {"idle_transaction_timeout", "", mysqlWith, defaultMySQL},
		"MySQL":      {"wait_timeout", "", mysqlWith, defaultMySQL}, // MariaDB has it too
	} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			wantInManual(t, "| "+server+" | `"+c.setting+"=30"+c.unit+"` |")
			c.kind.open = c.open(c.setting + "=3" + c.unit)
			d := c.kind.create(t)
			d.db.SetMaxIdleConns(0) // wait_timeout would close them
			ctx := bounded(t)
			inside, thaw, frozen := make(chan error, 1), make(chan struct{}), make(chan error, 1)
			go func() {
				frozen <- d.gate.Do(ctx, d.db, "stock", 33, func(tx *sql.Tx) error {
					_, err := tx.ExecContext(ctx, "INSERT INTO stock VALUES ('before the suspension')")
					inside <- err
					<-thaw
					_, _ = tx.ExecContext(ctx, d.set, "after the suspension") // a careless holder must not commit either
					return nil
				})
			}()
			var err error
			select {
			case err = <-inside:
			case err := <-frozen:
				t.Fatalf("the holder did not get through the gate: %v", err)
			}
			if err == nil {
				err = d.write(ctx, 34, "successor")
			}
			close(thaw)
			fixture.Must(t, err)
			if err := <-frozen; err == nil {
				t.Error("the frozen holder got no error")
			}
			var rows int
			var value string
			fixture.Must(t, d.db.QueryRowContext(ctx, "SELECT count(*), max(value) FROM stock").Scan(&rows, &value))
			if rows != 1 || value != "successor" {
				t.Errorf("the table has %d rows with %q, want only the successor's", rows, value)
			}
		})
	}
}
