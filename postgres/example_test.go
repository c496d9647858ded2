package postgres_test

import (
	"context"
	"database/sql"
	"log"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"

	"example.com/redlock"
	"example.com/redlock/postgres"
)

func Example() {
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, "postgres://app@db.example.com/shop")
	if err != nil {
		log.Fatal(err)
	}
	defer pool.Close()
	lk, err := postgres.New(pool, nil) // after redlock init, or Locker.Init
	if err != nil {
		log.Print(err)
		return
	}
	defer lk.Close(ctx)

	err = lk.Do(ctx, "invoice/42", nil, func(ctx context.Context, lease *redlock.Lease) error {
		return postgres.Transact(ctx, pool, "", lease, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, "UPDATE invoices SET sent = true WHERE id = 42")
			return err
		})
	})
	if err != nil {
		log.Print(err)
	}
}

func ExampleDoSQL() {
	ctx := context.Background()
	const dsn = "host=db.example.com user=app dbname=shop"
	db, err := sql.Open("pgx", dsn) // or "postgres", of lib/pq
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	lk, err := postgres.Open(ctx, dsn, nil)
	if err != nil {
		log.Print(err)
		return
	}
	defer lk.Close(ctx)

	err = postgres.DoSQL(ctx, lk, db, "", "invoice/42", func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, "UPDATE invoices SET sent = true WHERE id = 42")
		return err
	})
	if err != nil {
		log.Print(err)
	}
}
