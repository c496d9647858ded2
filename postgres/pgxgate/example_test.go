package pgxgate_test

import (
	"context"
	"errors"
	"log"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/postgres/pgxgate"
)

var (
	locker *redlock.Locker // from redlock.Open
	pool   *pgxpool.Pool   // from pgxpool.New
)

// This example marks an invoice as sent. With sqlc, the function would call queries.WithTx(tx).
func ExampleDo() {
	ctx := context.Background()
	if err := pgxgate.CreateTable(ctx, pool); err != nil { // needed only once
		log.Fatal(err)
	}
	lease, err := locker.Acquire(ctx, "invoice/42", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release(ctx) // a committed write is valid even if the lease was lost

	err = pgxgate.Do(ctx, pool, lease.Name(), lease.Token(), func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "UPDATE invoices SET sent = true WHERE id = 42")
		return err
	})
	if errors.Is(err, fence.ErrStale) {
		log.Print("nothing was changed, because a newer holder has opened the gate")
	} else if err != nil {
		log.Print(err)
	}
}
