//go:build linux

package gates

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/fence"
	"example.com/redlock/postgres/pgxgate"
	"example.com/redlock/test/internal/fixture"
)

// Each writer appends its token to the stock, so the stock shows lost updates and the order of the writes.
func TestBothGatesRaceForOneResource(t *testing.T) {
	t.Parallel()
	eachRoute(t, func(t *testing.T, d database, url string) {
		const writers, calls = 12, 40
		ctx := bounded(t)
		// pgxgate's own statements work with pgx's defaults, but sqlgate's need the manual's setting for PgBouncer.
		const setting = "default_query_exec_mode=exec"
		wantInManual(t, setting)
		gates := []database{d.byPgxgate(t, url), d.at(t, url+"?"+setting)}
		var newest atomic.Uint64
		var committed, refused [2]atomic.Int64
		together(t, writers, func(i int) error {
			random, d := rand.New(rand.NewPCG(uint64(i), 0)), gates[i%2]
			for range calls {
				token := fence.Token(5000 + newest.Add(1)/8 - random.Uint64N(2)) // often equal or late; four digits sort as text
				err := d.do(ctx, "stock", exclusive(token), func(tx transaction) error {
					value, err := tx.text(selectStock)
					if err != nil {
						return err
					}
					return tx.exec(d.set, fmt.Sprint(value, " ", token))
				})
				switch {
				case err == nil:
					committed[i%2].Add(1)
				case errors.Is(err, fence.ErrStale):
					refused[i%2].Add(1)
				default:
					return err
				}
			}
			return nil
		})
		stock, err := d.read(ctx, exclusive(fence.MaxToken))
		fixture.Must(t, err)
		written, want := strings.Fields(stock), committed[0].Load()+committed[1].Load()
		if int64(len(written)) != want || !slices.IsSorted(written) {
			t.Errorf("got %d writes, want %d in the order of their tokens: %v", len(written), want, written)
		}
		for i, gate := range []string{"pgxgate", "sqlgate"} {
			if committed[i].Load() == 0 || refused[i].Load() == 0 {
				t.Errorf("%s committed %d writes and refused %d, want some of each", gate, committed[i].Load(), refused[i].Load())
			}
		}
	})
}

func TestPgxgateWorksOnOneConnectionInEveryQueryMode(t *testing.T) {
	t.Parallel()
	d, ctx := postgresKind.create(t), bounded(t)
	for _, setting := range []string{
		"default_query_exec_mode=cache_statement", "default_query_exec_mode=cache_describe", "default_query_exec_mode=describe_exec",
		"default_query_exec_mode=exec", "default_query_exec_mode=simple_protocol", "client_encoding=LATIN1",
	} {
		url, resource := urlOf(t, d.db)+"?"+setting, "äpfel "+setting
		conn, err := pgx.Connect(ctx, url)
		fixture.Must(t, err)
		defer conn.Close(ctx)
		d.exec(t, "DROP TABLE redlock_gate")
		fixture.Must(t, pgxgate.CreateTable(ctx, conn))
		fixture.Must(t, pgxgate.Do(ctx, conn, resource, 34, func(pgx.Tx) error { return nil }))
		if err := d.at(t, url).do(ctx, resource, exclusive(33), noWork); !errors.Is(err, fence.ErrStale) {
			t.Errorf("%s: sqlgate got error %v, want fence.ErrStale", setting, err)
		}
	}
}

func TestPgxgateReportsWorkThatWasNotCommitted(t *testing.T) {
	t.Parallel()
	d := postgresKind.create(t)
	d = d.byPgxgate(t, urlOf(t, d.db))
	ctx, cancel := context.WithCancel(bounded(t))
	defer cancel()
	for _, c := range []struct {
		end  func(transaction) error
		want error
	}{
		{func(tx transaction) error { return tx.exec("ROLLBACK") }, pgx.ErrTxClosed},
		{transaction.rollback, pgx.ErrTxClosed},
		{func(transaction) error { cancel(); return nil }, context.Canceled},
	} {
		err := d.do(ctx, "stock", exclusive(5), func(tx transaction) error { return errors.Join(tx.exec(d.set, "lost"), c.end(tx)) })
		if got, failed := d.read(bounded(t), exclusive(5)); !errors.Is(err, c.want) || got != "" || failed != nil {
			t.Errorf("got error %v, and then read %q with error %v; want %v and no change", err, got, failed, c.want)
		}
	}
}

// Notifications arrive in the order of their commits, so the one from the failed work would precede the last.
func TestPgxgateUndoesWhateverPrecededOpen(t *testing.T) {
	t.Parallel()
	const notify = "SELECT pg_notify('sales', 'failed')"
	d, ctx := postgresKind.create(t), bounded(t)
	d = d.byPgxgate(t, urlOf(t, d.db))
	conn, err := pgx.Connect(ctx, urlOf(t, d.db))
	fixture.Must(t, err)
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, "LISTEN sales")
	fixture.Must(t, err)
	type wrapped struct{ pgx.Tx }
	token := fence.Token(5)
	for name, c := range map[string]struct {
		db   pgxgate.Beginner
		send func(pgx.Tx) error
	}{
		"Exec":     {d.pool, func(tx pgx.Tx) error { return errorOf(tx.Exec(ctx, notify)) }},
		"Query":    {d.pool, func(tx pgx.Tx) error { rows, _ := tx.Query(ctx, notify); rows.Close(); return rows.Err() }},
		"QueryRow": {d.pool, func(tx pgx.Tx) error { return tx.QueryRow(ctx, notify).Scan(nil) }},
		"SendBatch": {d.pool, func(tx pgx.Tx) error {
			return tx.SendBatch(ctx, &pgx.Batch{QueuedQueries: []*pgx.QueuedQuery{{SQL: notify}}}).Close()
		}},
		"Begin": {d.pool, func(tx pgx.Tx) error {
			return pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error { return errorOf(tx.Exec(ctx, notify)) })
		}},
		"CopyFrom": {d.pool, func(tx pgx.Tx) error {
			return errorOf(tx.CopyFrom(ctx, pgx.Identifier{"stock"}, []string{"value"}, pgx.CopyFromRows([][]any{{"lost"}})))
		}},
		"LargeObjects":            {d.pool, func(tx pgx.Tx) error { objects := tx.LargeObjects(); return errorOf(objects.Create(ctx, 0)) }},
		"Conn":                    {d.pool, func(tx pgx.Tx) error { return errorOf(tx.Conn().Exec(ctx, notify)) }},
		"the caller's connection": {conn, func(pgx.Tx) error { return errorOf(conn.Exec(ctx, notify)) }},
	} {
		token++
		err := pgxgate.Do(ctx, c.db, "stock", token, func(tx pgx.Tx) error {
			fixture.Must(t, errors.Join(c.send(tx), pgxgate.Open(ctx, tx, "pears", token), pgxgate.Open(ctx, wrapped{tx}, "plums", token)))
			return errSoldOut
		})
		d.exec(t, "NOTIFY sales, 'last'")
		for {
			n, err := conn.WaitForNotification(ctx)
			if fixture.Must(t, err); n.Payload == "last" {
				break
			}
			t.Errorf("%s: the failed work's notification was sent", name)
		}
		kept := d.number(t, "SELECT count(*) FROM (SELECT FROM stock WHERE value = 'lost' UNION ALL SELECT FROM pg_largeobject_metadata) AS changes")
		open := d.number(t, "SELECT count(*) FROM redlock_gate WHERE exclusive_token = "+token.String())
		if err != errSoldOut || kept != 0 || open != 3 {
			t.Errorf("%s: got error %v, %d changes and %d open gates; want the function's own, 0 and 3", name, err, kept, open)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }

func TestPgxgateKeepsTheFunctionsSavepoint(t *testing.T) {
	t.Parallel()
	d := postgresKind.create(t)
	fixture.Must(t, d.byPgxgate(t, urlOf(t, d.db)).do(bounded(t), "stock", exclusive(5), func(tx transaction) error {
		return errors.Join(tx.exec("SAVEPOINT own"), tx.open("pears", exclusive(5)), tx.exec("RELEASE own"))
	}))
}

func TestPgxgateLinksNoLockEngine(t *testing.T) {
	t.Parallel()
	const module = "example.com/redlock"
	out, err := exec.Command("go", "list", "-deps", module+"/postgres/pgxgate").Output()
	fixture.Must(t, err)
	ours := slices.DeleteFunc(strings.Fields(string(out)), func(p string) bool { return !strings.HasPrefix(p, module) })
	slices.Sort(ours)
	want := []string{
		module + "/fence", module + "/fence/sqlgate", module + "/internal/shared/gatesql", module + "/internal/shared/sqltx",
		module + "/postgres/internal/commit", module + "/postgres/pgxgate",
	}
	if !slices.Equal(ours, want) {
		t.Errorf("got the packages %v, want %v", ours, want)
	}
}
