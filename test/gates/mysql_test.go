//go:build linux

package gates

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/test/internal/fixture"
)

// lookalikes are different names that MySQL's collations consider equal.
var lookalikes = [][2]string{{"user/aB", "user/Ab"}, {"resume", "résumé"}, {"job", "job "}, {"🍎", "🍐"}}

// begin returns a transaction that is rolled back when the test ends.
func (d database) begin(t *testing.T) *sql.Tx {
	t.Helper()
	tx, err := d.db.BeginTx(bounded(t), nil)
	fixture.Must(t, err)
	return tx
}

// awaitWaiters returns when n statements are trying to change the gate's table on MySQL.
func (d database) awaitWaiters(t *testing.T, n int) {
	t.Helper()
	await.True(t, time.Minute, "the others wait", func() bool {
		var waiting int
		err := d.db.QueryRow(`SELECT count(*) FROM information_schema.processlist
			WHERE db = database() AND state IN ('update', 'updating') AND info LIKE '%redlock_gate%'`).Scan(&waiting)
		return err == nil && waiting == n
	})
}

// wantUnsuitable checks that the gate refuses a name, and says where to find the remedy.
func (d database) wantUnsuitable(t *testing.T, name, cause string) {
	t.Helper()
	err := d.gate.Do(bounded(t), d.db, name, 10, func(*sql.Tx) error { return errors.New("work has run") })
	if text := fmt.Sprint(err); !strings.Contains(text, cause) || !strings.Contains(text, "MySQLSchema") {
		t.Errorf("%.20q: got %v, want an error with %q and a remedy", name, err, cause)
	}
}

// conversion returns the statements that the documentation of MySQLSchema shows.
func conversion(t *testing.T) (statements []string) {
	t.Helper()
	source, err := os.ReadFile("../../fence/sqlgate/mysql.go")
	fixture.Must(t, err)
	for line := range strings.Lines(string(source)) {
		if strings.HasPrefix(line, "//\tALTER ") {
			statements = append(statements, strings.Trim(line, "/\t;\n"))
		}
	}
	return statements
}

// TestMySQLTextColumn: a table from Schema keeps its tokens, and refuses only the names that it cannot
// tell apart. After the documented conversion it accepts those too.
func TestMySQLTextColumn(t *testing.T) {
	for charset, pairs := range map[string][][2]string{
		"utf8mb4 COLLATE utf8mb4_general_ci": lookalikes,
		"latin1":                             {{"user/aB", "user/Ab"}, {"é", "É"}, {"?", "🍎"}},
	} {
		t.Run(charset, func(t *testing.T) {
			t.Parallel()
			d := databaseKind{charset, mysqlWith("sql_mode=''"), insertIgnore, sqlgate.Schema + " CHARACTER SET " + charset}.create(t)
			ctx := bounded(t)
			fixture.Must(t, sqlgate.CreateTable(ctx, d.db))
			for _, names := range pairs {
				_, err := d.db.Exec("INSERT INTO redlock_gate VALUES (?, 9, 0, 1)", names[0])
				fixture.Must(t, err)
				fixture.Must(t, d.gate.Do(ctx, d.db, names[0], 9, nothing))
				if names[1] == "🍎" { // a server may also refuse to compare it with latin1
					if d.gate.Do(ctx, d.db, names[1], 10, nothing) == nil {
						t.Error("a name that latin1 lacks was accepted")
					}
					continue
				}
				d.wantUnsuitable(t, names[1], fmt.Sprintf("%q", names[0]))
			}
			d.exec(t, conversion(t)...)
			for _, names := range pairs {
				if err := d.gate.Do(ctx, d.db, names[0], 8, nothing); !errors.Is(err, fence.ErrStale) {
					t.Errorf("%q has lost its token: got %v, want ErrStale", names[0], err)
				}
			}
			d.wantSeparate(t, pairs)
		})
	}
}

// TestMySQLConversionKeepsNamesApart that the old table tells apart, although the default collation does not.
func TestMySQLConversionKeepsNamesApart(t *testing.T) {
	t.Parallel()
	for _, charset := range []string{"latin1", "utf8mb4 COLLATE utf8mb4_bin"} {
		d := databaseKind{charset, mysqlWith(""), insertIgnore, sqlgate.Schema + " CHARACTER SET " + charset}.create(t)
		d.exec(t, "INSERT INTO redlock_gate VALUES ('a', 5, 0, 1), ('ä', 9, 0, 1)")
		d.exec(t, conversion(t)...)
		fixture.Must(t, d.gate.Do(bounded(t), d.db, "a", 5, nothing))
		if err := d.gate.Do(bounded(t), d.db, "ä", 8, nothing); !errors.Is(err, fence.ErrStale) {
			t.Errorf("%s: the token was lost: got %v, want ErrStale", charset, err)
		}
	}
}

func TestOtherDatabasesWithTheDefaultOptionsNameTheRightOnes(t *testing.T) {
	eachOf(t, []databaseKind{defaultMySQL, sqliteKind}, func(t *testing.T, d database) {
		err := sqlgate.New(nil).Do(bounded(t), d.db, "stock", 5, nothing)
		if !strings.Contains(fmt.Sprint(err), "sqlgate.Question") {
			t.Errorf("got %v, want a remedy", err)
		}
	})
}

// TestMySQLIsRecognisedByAnErrorToo, or the gate would use the statements that are unsafe there.
func TestMySQLIsRecognisedByAnErrorToo(t *testing.T) {
	t.Parallel()
	var spoilt atomic.Bool
	d := textMySQL.create(t).intercepted(t, "", func(_ wire, query string) string {
		if strings.Contains(query, "/*! + 1 */") { // fails, as after KILL QUERY
			spoilt.Store(true)
			return "SELECT x"
		}
		return query
	})
	fixture.Must(t, d.gate.Do(bounded(t), d.db, "job", 5, nothing))
	d.wantUnsuitable(t, "JOB", `"job"`)
	if !spoilt.Load() {
		t.Error("the statement did not fail")
	}
}

// TestMySQLRefusesANameThatDoesNotFit, even in an SQL mode that truncates it.
func TestMySQLRefusesANameThatDoesNotFit(t *testing.T) {
	eachOf(t, mysqlKinds, func(t *testing.T, d database) {
		err := d.gate.Do(bounded(t), d.db, strings.Repeat("a", 2049), 5, nothing)
		if !strings.Contains(fmt.Sprint(err), "too long") {
			t.Errorf("got %v, want an error about the length", err)
		}
		var rows int
		fixture.Must(t, d.db.QueryRow("SELECT count(*) FROM redlock_gate").Scan(&rows))
		if rows != 0 {
			t.Error("the truncated name was stored")
		}
	})
}

// TestMySQLNeedsInnoDB, because MyISAM has no row locks and would let two holders in.
func TestMySQLNeedsInnoDB(t *testing.T) {
	t.Parallel()
	// MyISAM's keys are too short for 512 characters of utf8mb4.
	d := databaseKind{"myisam", mysqlWith("default_storage_engine=MyISAM"), insertIgnore, sqlgate.Schema + " CHARACTER SET latin1"}.create(t)
	d.wantUnsuitable(t, "stock", "MyISAM")
	d.exec(t, conversion(t)...)
	fixture.Must(t, d.write(bounded(t), 5, "10"))

	d.exec(t, "DROP TABLE redlock_gate")
	fixture.Must(t, sqlgate.CreateTable(bounded(t), d.db))
	fixture.Must(t, d.write(bounded(t), 5, "10"))
}

// TestMySQLWaitersOfAFirstTransaction all get in, whether it commits the new row or rolls it back.
func TestMySQLWaitersOfAFirstTransaction(t *testing.T) {
	eachOf(t, mysqlKinds, func(t *testing.T, d database) {
		const waiters = 6
		ctx := bounded(t)
		for resource, end := range map[string]func(*sql.Tx) error{"commit": (*sql.Tx).Commit, "rollback": (*sql.Tx).Rollback} {
			first := d.begin(t)
			fixture.Must(t, d.gate.Open(ctx, first, resource, 5))
			var others sync.WaitGroup
			others.Go(func() {
				together(t, waiters, func(int) error { return d.gate.Do(ctx, d.db, resource, 5, d.appendTo) })
			})
			d.awaitWaiters(t, waiters)
			fixture.Must(t, end(first))
			others.Wait()
		}
		d.wantAppended(t, 2*waiters)
	})
}

// TestMySQLWaitEnds with the context or with the server's time limit.
func TestMySQLWaitEnds(t *testing.T) {
	t.Parallel()
	for parameters, want := range map[string]func(error) bool{
		"innodb_lock_wait_timeout=1": func(err error) bool { return hasNumber(err, lockWaitTimeout) },
		"":                           func(err error) bool { return errors.Is(err, context.Canceled) },
	} {
		d := databaseKind{"mysql", mysqlWith(parameters), question, sqlgate.MySQLSchema}.create(t)
		ctx, cancel := context.WithCancel(bounded(t))
		fixture.Must(t, d.gate.Open(ctx, d.begin(t), "stock", 5))
		done := make(chan error, 1)
		go func() { done <- d.write(ctx, 6, "10") }()
		if parameters == "" {
			d.awaitWaiters(t, 1)
			cancel()
		}
		if err := <-done; !want(err) {
			t.Errorf("with the parameters %q, the write returned %v, want the lock wait timeout if they set one, or else Canceled", parameters, err)
		}
		cancel()
	}
}
