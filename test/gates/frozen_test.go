//go:build linux

package gates

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// freeze leaves a holder inside the gate, where the server cannot tell it from a frozen process. thaw checks that it cannot commit.
func (d database) freeze(t *testing.T) (thaw func()) {
	inside, thawed, done := make(chan error, 2), make(chan struct{}), make(chan error, 1)
	go func() {
		err := d.do(bounded(t), "stock", exclusive(33), func(tx transaction) error {
			inside <- tx.exec("INSERT INTO stock VALUES ('before the suspension')")
			select {
			case <-thawed:
			case <-t.Context().Done():
			}
			_ = tx.exec(d.set, "after the suspension") // a careless holder must not commit either
			return nil
		})
		inside <- err
		done <- err
	}()
	fixture.Must(t, <-inside)
	return func() {
		close(thawed)
		if err := <-done; err == nil {
			t.Error("the frozen holder got no error")
		}
	}
}

// All holders freeze together, so that the gate's 30 s occupy only one of the parallel tests.
func TestSqlgateEndsAFrozenHolder(t *testing.T) {
	testaid.Nightly(t, "it waits for the 30 s after which a gate ends a frozen holder's transaction")
	t.Parallel()
	var all []database
	var thaws []func()
	for _, kind := range []databaseKind{postgresKind, libpqKind, defaultMySQL} {
		d := kind.create(t)
		all, thaws = append(all, d), append(thaws, d.freeze(t))
	}
	together(t, len(all), func(i int) error { return all[i].write(bounded(t), 34, "x") })
	for i, d := range all {
		thaws[i]()
		if n := d.number(t, "SELECT count(*) FROM stock WHERE value <> 'x'"); n != 0 {
			t.Errorf("%s has %d writes of the frozen holder", d.name, n)
		}
	}
}

const postgresLimits = "SELECT current_setting('idle_in_transaction_session_timeout') || ' ' || current_setting('tcp_user_timeout')"

func wantText(t *testing.T, tx transaction, when, query, want string) {
	t.Helper()
	if got, err := tx.text(query); got != want || err != nil {
		t.Errorf("%s: got %q and error %v, want %q", when, got, err, want)
	}
}

func TestPostgresLimitsOnlyTheGatesTransaction(t *testing.T) {
	t.Parallel()
	const raise = "SET LOCAL idle_in_transaction_session_timeout = '5min'; SET LOCAL tcp_user_timeout = '5min'"
	wantInManual(t, raise)
	eachRoute(t, func(t *testing.T, d database, url string) {
		ctx := bounded(t)
		for resource, d := range map[string]database{"pgxgate": d.byPgxgate(t, url), "sqlgate": d.at(t, url+"?default_query_exec_mode=exec")} {
			for _, c := range []fence.Claim{exclusive(5), shared(6)} {
				fixture.Must(t, d.do(ctx, resource, c, func(tx transaction) error {
					wantText(t, tx, "in Do", postgresLimits, "30s 30000")
					for statement := range strings.SplitSeq(raise, ";") {
						fixture.Must(t, tx.exec(statement))
					}
					wantText(t, tx, "after work has chosen its own", postgresLimits, "5min 300000")
					return nil
				}))
			}
			tx, err := d.beginTx(ctx)
			fixture.Must(t, err)
			wantText(t, tx, "in the next transaction", postgresLimits, "0 0")
			fixture.Must(t, tx.open(resource, exclusive(7)))
			wantText(t, tx, "after Open", postgresLimits, "30s 30000")
			fixture.Must(t, tx.rollback())
		}
	})
}

func TestPostgresLimitPrecedesANewRow(t *testing.T) {
	t.Parallel()
	d := postgresKind.create(t)
	d.gate = sqlgate.New(&sqlgate.Options{Insert: "INSERT INTO redlock_gate SELECT $1::text, 0, 0, 0 WHERE (" + postgresLimits + ") = '30s 30000'"})
	fixture.Must(t, d.write(bounded(t), 5, "x"))
}

func TestPostgresKeepsAChosenLimitButNotTheDefaultOfRDS(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		unread := " 0" // sqlgate adds no limit to one that the user has chosen
		if d.pool != nil {
			unread = " 30000"
		}
		for limit, want := range map[string]string{"7min": "7min" + unread, "2h": "2h" + unread, "86400000": "30s 30000"} {
			d.exec(t, "ALTER DATABASE "+nameOf(t, d.db)+" SET idle_in_transaction_session_timeout = '"+limit+"'")
			fixture.Must(t, d.at(t, urlOf(t, d.db)).do(bounded(t), "stock", exclusive(5), func(tx transaction) error {
				wantText(t, tx, "with "+limit, postgresLimits, want)
				return nil
			}))
		}
	})
}

func TestOpenInsideDoKeepsTheLimitsOff(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		fixture.Must(t, d.do(bounded(t), "stock", exclusive(5), func(tx transaction) error {
			fixture.Must(t, errors.Join(tx.exec("SET LOCAL idle_in_transaction_session_timeout = 0"), tx.exec("SET LOCAL tcp_user_timeout = 0")))
			fixture.Must(t, errors.Join(tx.open("pears", exclusive(5)), tx.open("plums", shared(5))))
			wantText(t, tx, "after Open", postgresLimits, "0 0")
			return nil
		}))
	})
}

func TestMySQLLimitsOnlyTheGatesTransaction(t *testing.T) {
	t.Parallel()
	const raise = "SET SESSION wait_timeout = 300"
	wantInManual(t, raise)
	for own, want := range map[int]string{28800: "30", 31536000: "30", 600: "600"} {
		var sent []string
		d, ctx := defaultMySQL.create(t).intercepted(t, fmt.Sprint("interpolateParams=true&wait_timeout=", own), func(_ wire, query string) string {
			sent = append(sent, query)
			return query
		}), bounded(t)
		d.db.SetMaxOpenConns(1)
		for _, token := range []fence.Token{6, 5} {
			err := d.do(ctx, "stock", exclusive(token), func(tx transaction) error {
				wantText(t, tx, "in Do", "SELECT @@wait_timeout", want)
				return tx.exec(raise)
			})
			if after := d.number(t, "SELECT @@wait_timeout"); after != own || errors.Is(err, fence.ErrStale) != (token == 5) {
				t.Errorf("token %d got error %v, and has left the limit %d instead of %d", token, err, after, own)
			}
		}
		if beforeLock, _, _ := strings.Cut(strings.Join(sent, ";"), "INSERT"); !strings.Contains(beforeLock, "wait_timeout = "+want) {
			t.Errorf("the row was locked without the limit, after %q", beforeLock)
		}
	}
}

const earlierHolder = "an earlier holder may still be inside the gate"

func TestTimeoutAtTheGateMentionsTheEarlierHolder(t *testing.T) {
	test := func(t *testing.T, d database) {
		for _, row := range []string{"new", "old"} {
			fixture.Must(t, d.do(bounded(t), "stock", exclusive(5), func(transaction) error {
				for _, second := range []bool{false, true} {
					err := d.timeOutAt(t, "stock", second)
					if text := fmt.Sprint(err); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(text, earlierHolder) || strings.Contains(text, "(") {
						t.Errorf("%s row, as a second gate: %v: got error %v", row, second, err)
					}
				}
				return nil
			}))
		}
	}
	wantInManual(t, earlierHolder)
	eachOf(t, []databaseKind{postgresKind, libpqKind, defaultMySQL}, test)
	withPgxgate(t, test)
}

// timeOutAt waits at an occupied gate, in Do or in an Open inside Do. It tries again if the deadline passes before it gets there.
func (d database) timeOutAt(t *testing.T, resource string, second bool) (err error) {
	for timeout := 200 * time.Millisecond; timeout < 5*time.Second && !strings.Contains(fmt.Sprint(err), fmt.Sprintf("open %q: waited", resource)); timeout *= 4 {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		if second {
			err = d.do(ctx, fmt.Sprint(time.Now().UnixNano()), exclusive(1), func(tx transaction) error { return tx.open(resource, exclusive(5)) })
		} else {
			err = d.do(ctx, resource, exclusive(5), noWork)
		}
		cancel()
	}
	return err
}

func TestServersTimeoutAtTheGateMentionsTheEarlierHolder(t *testing.T) {
	test := func(t *testing.T, d database) {
		if d.name == postgresKind.name {
			d = d.at(t, urlOf(t, d.db)+"?lock_timeout=100ms")
		}
		fixture.Must(t, d.do(bounded(t), "stock", exclusive(5), func(transaction) error {
			if err := d.write(bounded(t), 6, "x"); !strings.Contains(fmt.Sprint(err), earlierHolder) {
				t.Errorf("got error %v", err)
			}
			return nil
		}))
	}
	impatientSQLite := func(t *testing.T) *sql.DB { return openDB(t, "sqlite", "file:"+t.TempDir()+"/db") }
	eachOf(t, []databaseKind{
		postgresKind, {"sqlite", impatientSQLite, question, sqlgate.Schema}, {"mysql", mysqlWith("innodb_lock_wait_timeout=1"), question, sqlgate.MySQLSchema},
	}, test)
	withPgxgate(t, test)
}

func TestOtherTimeoutsBlameNoHolder(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		expired, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		inOpen := d.do(bounded(t), "stock", exclusive(5), func(tx transaction) error {
			if pgx, ok := tx.(pgxTx); ok {
				return pgxTx{expired, pgx.tx}.open("pears", exclusive(5))
			}
			return d.gate.Open(expired, tx.(sqlTx).tx, "pears", 5)
		})
		for _, err := range []error{d.write(expired, 5, "x"), inOpen} {
			if !errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), "holder") {
				t.Errorf("got error %v, want only the deadline", err)
			}
		}
	})
}
