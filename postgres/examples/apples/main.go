// Command apples sells three apples from a table in PostgreSQL, under a lock on Redis. It is the example of
// docs/gates.md. Create the stock, and then give the program the URLs of both servers:
//
//	psql "$DATABASE_URL" -c "CREATE TABLE stock AS SELECT 'apples' AS item, 10 AS count"
//	go run ./postgres/examples/apples redis://127.0.0.1:6379 "$DATABASE_URL"
//
// On a Redis server that has never been used for locks, run "redlock init" first. Otherwise the first lock takes 45 seconds.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/postgres/pgxgate"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: apples REDIS_URL DATABASE_URL")
	}
	if err := run(context.Background(), os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
	fmt.Println("sold three apples")
}

func run(ctx context.Context, redisURL, databaseURL string) error {
	lk, err := redlock.Open(ctx, []string{redisURL}, nil)
	if err != nil {
		return err
	}
	defer lk.Close(ctx)
	pool, err := pgxpool.New(ctx, databaseURL)
	if err != nil {
		return err
	}
	defer pool.Close()
	if err := pgxgate.CreateTable(ctx, pool); err != nil {
		return err
	}
	return sell(ctx, lk, pool)
}

func sell(ctx context.Context, lk *redlock.Locker, pool *pgxpool.Pool) error {
	lease, err := lk.Acquire(ctx, "apples", nil)
	if err != nil {
		return err
	}
	defer lease.Release(ctx)
	return pgxgate.Do(ctx, pool, lease.Name(), lease.Token(), func(tx pgx.Tx) error {
		var n int
		if err := tx.QueryRow(ctx, "SELECT count FROM stock WHERE item = 'apples'").Scan(&n); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, "UPDATE stock SET count = $1 WHERE item = 'apples'", n-3)
		return err
	})
}
