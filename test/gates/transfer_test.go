//go:build linux

package gates

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/locktest"
	"example.com/redlock/postgres/pgxgate"
	"example.com/redlock/test/internal/fixture"
)

type moveFunc = func(ctx context.Context, tx pgx.Tx, from, to string, amount int) error

// transferMoney has the lines of docs/recipes.md.
func transferMoney(ctx context.Context, lk *redlock.Locker, pool *pgxpool.Pool, from, to string, amount int, moveMoney moveFunc) error {
	accounts, err := lk.AcquireAll(ctx, []string{from, to}, nil)
	if err != nil {
		return err
	}
	defer accounts.Release(ctx)
	first, second := min(from, to), max(from, to) // a fixed order, so that the gates cannot deadlock
	return pgxgate.Do(ctx, pool, first, accounts.Token(first), func(tx pgx.Tx) error {
		if err := pgxgate.Open(ctx, tx, second, accounts.Token(second)); err != nil {
			return err
		}
		return moveMoney(ctx, tx, from, to, amount)
	})
}

func TestManualsTransferReturnsNilIfItWasCommitted(t *testing.T) {
	t.Parallel()
	const a, b = "account/7", "account/9"
	ctx, d := bounded(t), database{db: postgres(t)}
	pool, err := pgxpool.New(ctx, urlOf(t, d.db))
	fixture.Must(t, err)
	defer pool.Close()
	fixture.Must(t, pgxgate.CreateTable(ctx, pool))
	d.exec(t, "CREATE TABLE transfers (amount int)")
	move := func(ctx context.Context, tx pgx.Tx, _, _ string, amount int) error {
		_, err := tx.Exec(ctx, "INSERT INTO transfers VALUES ($1)", amount)
		return err
	}
	lk, service := locktest.New(t, 1, nil)

	var callers sync.WaitGroup
	for _, accounts := range [][2]string{{a, b}, {b, a}, {a, b}, {b, a}, {a, a}} {
		callers.Go(func() {
			if err := transferMoney(ctx, lk, pool, accounts[0], accounts[1], 1, move); err != nil {
				t.Errorf("%q: %v", accounts, err)
			}
		})
	}
	callers.Wait()
	fixture.Must(t, transferMoney(ctx, lk, pool, b, a, 100, func(ctx context.Context, tx pgx.Tx, from, to string, amount int) error {
		service.Lose(t, a)
		return move(ctx, tx, from, to, amount)
	}))

	var sum int
	fixture.Must(t, pool.QueryRow(ctx, "SELECT sum(amount) FROM transfers").Scan(&sum))
	if sum != 105 {
		t.Errorf("%d was transferred, want 105", sum)
	}
}
