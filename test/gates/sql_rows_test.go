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

	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/postgres/pgxgate"
	"example.com/redlock/test/internal/fixture"
)

// appendIn reads the stock and writes it back one letter longer, so that a lost update shows.
func (d database) appendIn(tx transaction) error {
	value, err := tx.text(selectStock)
	if err != nil {
		return err
	}
	return tx.exec(d.set, value+"x")
}

func (d database) appendTo(tx *sql.Tx) error {
	return d.appendIn(sqlTx{context.Background(), tx, d.gate})
}

func (d database) wantAppended(t *testing.T, n int) {
	t.Helper()
	var value string
	fixture.Must(t, d.db.QueryRow("SELECT value FROM stock").Scan(&value))
	if len(value) != n {
		t.Errorf("%d of %d updates are in the stock", len(value), n)
	}
}

// together runs n calls of f at once, and reports the first error and the number of errors.
func together(t *testing.T, n int, f func(i int) error) {
	t.Helper()
	errs := make(chan error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			if err := f(i); err != nil {
				errs <- err
			}
		})
	}
	all.Wait()
	if failed := len(errs); failed > 0 {
		t.Errorf("%d of %d failed, first: %v", failed, n, <-errs)
	}
}

// TestSQLFirstWritesToDifferentResources do not disturb each other, although their rows are neighbours.
func TestSQLFirstWritesToDifferentResources(t *testing.T) {
	eachSetting(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		d.db.SetMaxOpenConns(8)
		d.db.SetMaxIdleConns(8)
		// With Open, because Do would hide a deadlock by trying again.
		together(t, 200, func(i int) error {
			tx, err := d.beginTx(ctx)
			if err == nil {
				err = tx.open(fmt.Sprintf("order/%03d", i), exclusive(1))
			}
			if err != nil {
				return err
			}
			return tx.commit()
		})
	})
}

// TestSQLLosesNoUpdate: each transaction reads what the previous one wrote, also when they race to
// add the gate's row.
func TestSQLLosesNoUpdate(t *testing.T) {
	eachSetting(t, func(t *testing.T, d database) {
		const rounds, writers = 10, 8
		ctx := bounded(t)
		d.db.SetMaxIdleConns(writers)
		for round := range rounds {
			together(t, writers, func(int) error { return d.do(ctx, fmt.Sprint(round), exclusive(5), d.appendIn) })
		}
		d.wantAppended(t, rounds*writers)
	})
}

func TestSQLSimilarNamesHaveTheirOwnGates(t *testing.T) {
	eachSetting(t, func(t *testing.T, d database) {
		d.exec(t, "DROP TABLE redlock_gate")
		fixture.Must(t, d.createTable(bounded(t)))
		long := strings.Repeat("🍎", 511)
		pairs := append([][2]string{{long + "a", long + "b"}, {"", " "}, {"1", "01"}, {`'; --`, `\'; --`}}, lookalikes...)
		if d.name != "postgresql" { // which refuses names that are not text
			pairs = append(pairs, [2]string{"a\xfe", "a\xff"}, [2]string{"b", "b\x00"})
		}
		d.wantSeparate(t, pairs)
	})
}

func TestPostgresRefusesNamesThatAreNotText(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		for _, name := range []string{"a\xfe", "b\x00"} {
			if err := d.do(bounded(t), name, exclusive(5), noWork); !hasCode(err, "22021") {
				t.Errorf("%q: got error %v, want the server's refusal of the bytes", name, err)
			}
		}
	})
}

func (d database) wantSeparate(t *testing.T, pairs [][2]string) {
	t.Helper()
	ctx := bounded(t)
	for _, names := range pairs {
		for _, step := range []struct {
			name  string
			token fence.Token
			want  error
		}{{names[0], 9, nil}, {names[1], 5, nil}, {names[0], 8, fence.ErrStale}, {names[1], 4, fence.ErrStale}} {
			if err := d.do(ctx, step.name, exclusive(step.token), noWork); !errors.Is(err, step.want) {
				t.Errorf("%.20q with token %d: got %v, want %v", step.name, step.token, err, step.want)
			}
		}
	}
}

// TestSQLTellsTheLargestTokensApart would fail if a database compared them as rounded numbers.
func TestSQLTellsTheLargestTokensApart(t *testing.T) {
	eachSetting(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		fixture.Must(t, d.write(ctx, fence.MaxToken, "10"))
		stale, ok := errors.AsType[*fence.StaleError](d.write(ctx, fence.MaxToken-1, "9"))
		if !ok || stale.Seen.Token != fence.MaxToken {
			t.Errorf("got %v, want a refusal that names the largest token", stale)
		}
	})
}

func TestNilWorkIsRefusedBeforeAnyRequest(t *testing.T) {
	t.Parallel()
	ctx, gate := bounded(t), sqlgate.New(nil)
	for _, err := range []error{
		gate.Do(ctx, nil, "stock", 5, nil), gate.DoShared(ctx, nil, "stock", 5, nil),
		pgxgate.Do(ctx, nil, "stock", 5, nil), pgxgate.DoShared(ctx, nil, "stock", 5, nil),
	} {
		if !strings.Contains(fmt.Sprint(err), "function is nil") {
			t.Errorf("got error %v, want one about the function", err)
		}
	}
}
