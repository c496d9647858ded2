//go:build linux

package gates

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"example.com/redlock/fence"
	"example.com/redlock/test/internal/fixture"
)

func (d database) number(t *testing.T, query string, args ...any) (n int) {
	t.Helper()
	fixture.Must(t, d.db.QueryRowContext(bounded(t), query, args...).Scan(&n))
	return n
}

// TestMySQLTransactionEndsUnderWork: Do does not report success if the server has ended the
// transaction, as it does after a deadlock, and work has not passed the error on.
func TestMySQLTransactionEndsUnderWork(t *testing.T) {
	t.Parallel()
	d, ctx := defaultMySQL.create(t), bounded(t)
	d.exec(t, "CREATE TABLE ballast (n INT)")
	rival := d.begin(t)
	// The server rolls back the transaction that has changed fewer rows.
	for _, s := range []string{"INSERT INTO ballast VALUES (0)" + strings.Repeat(", (0)", 100), "UPDATE stock SET value = 'rival'"} {
		_, err := rival.Exec(s)
		fixture.Must(t, err)
	}
	runs, opened := 0, make(chan error, 1)
	err := d.gate.Do(ctx, d.db, "stock", 5, func(tx *sql.Tx) error {
		runs++
		go func() { opened <- d.gate.Open(ctx, rival, "stock", 6) }()
		if _, err := tx.Exec(d.set, "lost"); !hasNumber(err, deadlock) {
			t.Errorf("got %v, want a deadlock", err)
		}
		_, _ = tx.Exec("INSERT INTO ballast VALUES (1)")
		return nil
	})
	if !strings.Contains(fmt.Sprint(err), "the transaction ended") || runs != 1 {
		t.Errorf("got %v after %d runs, want an error after one", err, runs)
	}
	fixture.Must(t, <-opened)
	if d.number(t, "SELECT count(*) FROM ballast") != 0 {
		t.Error("a write after the deadlock was committed")
	}
}

// TestMySQLOtherFailuresAreNotBlamedOnTheTransaction, which is intact if work has only left a result unread.
func TestMySQLOtherFailuresAreNotBlamedOnTheTransaction(t *testing.T) {
	t.Parallel()
	d := defaultMySQL.create(t)
	err := d.gate.Do(bounded(t), d.db, "stock", 5, func(tx *sql.Tx) error {
		_, err := tx.Query("SELECT value FROM stock")
		return err
	})
	if err == nil || strings.Contains(err.Error(), "the transaction ended") {
		t.Errorf("got %v, want only the driver's error", err)
	}
}

// TestMySQLNothingCommitsOutsideTheTransaction, even if work ignores all errors.
func TestMySQLNothingCommitsOutsideTheTransaction(t *testing.T) {
	const write = "UPDATE stock SET value = 'late'"
	eachOf(t, mysqlKinds, func(t *testing.T, d database) {
		d.exec(t, "UPDATE stock SET value = 'x'")
		for _, statements := range [][]string{
			{"ROLLBACK", write},
			{"ROLLBACK", write, "COMMIT"},
			{"COMMIT", write, "COMMIT"},
			{"CREATE TABLE a (n INT)", write, "CREATE TABLE b (n INT)"},
			{"TRUNCATE stock"},
		} {
			err := d.gate.Do(bounded(t), d.db, "stock", 5, func(tx *sql.Tx) error {
				for _, s := range statements {
					_, _ = tx.Exec(s)
				}
				return nil
			})
			if !strings.Contains(fmt.Sprint(err), "the transaction ended") {
				t.Errorf("%q: got %v, want an error", statements, err)
			}
			if d.number(t, "SELECT count(*) FROM stock WHERE value = 'x'") != 1 {
				t.Fatalf("%q has changed the stock", statements)
			}
		}
	})
}

// TestMySQLSilentRollback imitates Galera before each statement in turn: the transaction ends without an
// error, and a newer holder commits.
func TestMySQLSilentRollback(t *testing.T) {
	t.Parallel()
	for _, parameters := range []string{"", "&autocommit=0"} {
		direct, ctx := defaultMySQL.create(t), bounded(t)
		var (
			countdown int
			committed bool
			token     fence.Token
		)
		d := direct.intercepted(t, "interpolateParams=true"+parameters, func(w wire, query string) string {
			if query == "COMMIT" && countdown > 0 { // where Galera does report the conflict
				committed = true
			}
			if countdown--; countdown == 0 && !committed {
				fixture.Must(t, errors.Join(w.exec("ROLLBACK"), direct.write(ctx, token+1, "x")))
			}
			return strings.Replace(query, "read_only = 1", "read_only = 0", 1) // Galera's rollback does not apply it
		})
		fixture.Must(t, d.db.Ping())
		for statement := 1; ; statement++ {
			countdown, token = statement, token+2
			err := d.write(ctx, token, "late")
			if committed {
				if err != nil || statement < 10 {
					t.Errorf("without a rollback, after %d statements: %v", statement, err)
				}
				break
			}
			late := direct.number(t, "SELECT count(*) FROM stock WHERE value = 'late'")
			stored := fence.Token(direct.number(t, "SELECT exclusive_token FROM redlock_gate"))
			if err == nil || late != 0 || stored != token+1 {
				t.Errorf("%q, statement %d, token %d: got %v, %d late writes and the stored token %d", parameters, statement, token, err, late, stored)
			}
		}
	}
}

// TestMySQLLeavesTheConnectionAsItWas, and restoring autocommit never commits abandoned work.
func TestMySQLLeavesTheConnectionAsItWas(t *testing.T) {
	t.Parallel()
	for autocommit := range 2 {
		var failCommit atomic.Bool
		d := defaultMySQL.create(t).intercepted(t, fmt.Sprint("autocommit=", autocommit), func(_ wire, query string) string {
			if query == "COMMIT" && failCommit.Swap(false) {
				return "SELECT x"
			}
			return query
		})
		d.db.SetMaxOpenConns(1)
		id := d.number(t, "SELECT connection_id()")
		for name, end := range map[string]func(tx *sql.Tx, cancel func()) error{
			"success":       func(tx *sql.Tx, _ func()) error { _, err := tx.Exec(d.set, ""); return err },
			"error":         func(*sql.Tx, func()) error { return errors.New("failed") },
			"panic":         func(*sql.Tx, func()) error { panic("failed") },
			"rollback":      func(tx *sql.Tx, _ func()) error { return tx.Rollback() },
			"cancellation":  func(_ *sql.Tx, cancel func()) error { cancel(); return nil },
			"failed commit": func(*sql.Tx, func()) error { failCommit.Store(true); return nil },
		} {
			func() {
				ctx, cancel := context.WithCancel(bounded(t))
				defer cancel()
				defer func() { _ = recover() }()
				err := d.gate.Do(ctx, d.db, "stock", 5, func(tx *sql.Tx) error {
					fixture.Must(t, d.appendTo(tx))
					return end(tx, cancel)
				})
				if (err == nil) != (name == "success") {
					t.Errorf("%s: Do returned %v, want an error in every case but success", name, err)
				}
			}()
			if d.number(t, "SELECT connection_id()") != id || d.number(t, "SELECT @@autocommit") != autocommit {
				t.Errorf("%s has changed the connection, which had autocommit=%d", name, autocommit)
			}
			d.wantAppended(t, 0)
			d.exec(t, "UPDATE stock SET value = ''", "COMMIT")
		}
	}
}

// TestMySQLDiscardsAConnectionThatItCannotRestore, and still reports the commit as a success.
func TestMySQLDiscardsAConnectionThatItCannotRestore(t *testing.T) {
	t.Parallel()
	direct := defaultMySQL.create(t)
	d := direct.intercepted(t, "", func(_ wire, query string) string {
		return strings.Replace(query, "autocommit = 1", "autocommit = x", 1)
	})
	d.db.SetMaxOpenConns(1)
	id := d.number(t, "SELECT connection_id()")
	fixture.Must(t, d.write(bounded(t), 5, "x"))
	d.exec(t, "UPDATE stock SET value = concat(value, 'x')")
	direct.wantAppended(t, 2)
	if d.number(t, "SELECT connection_id()") == id {
		t.Error("the connection is still in use")
	}
}

// TestMySQLContextEndsDuringWork: the next holder gets in before work returns, and Do does not wait for a
// server that has stopped answering.
func TestMySQLContextEndsDuringWork(t *testing.T) {
	t.Parallel()
	direct := defaultMySQL.create(t)
	d := direct.intercepted(t, "", func(w wire, query string) string {
		if query == "ROLLBACK" {
			_ = w.exec(query)
			<-t.Context().Done()
		}
		return query
	})
	ctx, cancel := context.WithCancel(bounded(t))
	defer cancel()
	err := d.gate.Do(ctx, d.db, "stock", 5, func(*sql.Tx) error {
		cancel()
		return direct.write(bounded(t), 6, "x")
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
	direct.wantAppended(t, 1)
}

// TestMySQLFailedBeginLeavesNoTransaction in the pool. Without autocommit the probe begins one, whose snapshot
// would show old data to the connection's next user.
func TestMySQLFailedBeginLeavesNoTransaction(t *testing.T) {
	t.Parallel()
	direct := defaultMySQL.create(t)
	d := direct.intercepted(t, "autocommit=0", func(_ wire, query string) string {
		return strings.Replace(query, "START TRANSACTION", "SELECT x", 1)
	})
	if d.write(bounded(t), 5, "lost") == nil {
		t.Fatal("the transaction has begun")
	}
	direct.exec(t, "UPDATE stock SET value = 'x'")
	d.wantAppended(t, 1)
}

// TestMySQLSkipsBrokenConnections in the pool, but does not try new ones for ever.
func TestMySQLSkipsBrokenConnections(t *testing.T) {
	t.Parallel()
	const idle = 5
	broken := 0
	d := defaultMySQL.create(t).intercepted(t, "", func(w wire, query string) string {
		if broken > 0 && strings.HasPrefix(query, "SELECT") {
			broken--
			_ = w.Close()
		}
		return query
	})
	d.db.SetMaxIdleConns(idle)
	var open []*sql.Tx
	for range idle {
		open = append(open, d.begin(t))
	}
	for _, tx := range open {
		fixture.Must(t, tx.Rollback())
	}
	broken = idle
	fixture.Must(t, d.write(bounded(t), 5, "x"))
	broken = idle
	if d.write(bounded(t), 5, "x") == nil {
		t.Error("Do has tried one new connection after another")
	}
}

// TestMySQLRoundTrips counts them around work that sends nothing.
func TestMySQLRoundTrips(t *testing.T) {
	t.Parallel()
	for parameters, want := range map[string]int{"": 14, "interpolateParams=true": 12} {
		trips := 0
		d := defaultMySQL.create(t).intercepted(t, parameters, func(_ wire, query string) string {
			trips++
			return query
		})
		fixture.Must(t, d.db.Ping())
		for _, token := range []fence.Token{5, 5, 6} {
			trips = 0
			fixture.Must(t, d.gate.Do(bounded(t), d.db, "stock", token, nothing))
			if trips != want {
				t.Errorf("%q, token %d: %d round trips, want %d", parameters, token, trips, want)
			}
		}
	}
}
