package postgres_test

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/postgres"
)

// This example from README.md is here so that it is compiled.

func _(ctx context.Context, locker *redlock.Locker, pool *pgxpool.Pool) error {
	const namespace = "redlock" // the Locker's namespace
	err := postgres.Do(ctx, locker, pool, namespace, "invoice/42", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "UPDATE invoices SET sent = true WHERE id = 42")
		return err
	})
	return err
}
