package sqlgate_test

import (
	"context"
	"database/sql"
	"errors"
	"log"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
)

var locker *redlock.Locker // from redlock.Open

// This example sells three apples from a table in PostgreSQL. The function gets its transaction from the
// gate, so it cannot read before the token has been checked.
func ExampleGate_Do() {
	ctx := context.Background()
	db, err := sql.Open("pgx", "postgres://app@db/shop")
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	if err := sqlgate.CreateTable(ctx, db); err != nil { // needed only once
		log.Fatal(err)
	}
	gate := sqlgate.New(nil)

	lease, err := locker.Acquire(ctx, "stock/apples", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release(ctx) // a committed write is valid even if the lease was lost

	err = gate.Do(ctx, db, lease.Name(), lease.Token(), func(tx *sql.Tx) error {
		var left int
		if err := tx.QueryRowContext(ctx, "SELECT count FROM stock WHERE item = $1", "apples").Scan(&left); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, "UPDATE stock SET count = $1 WHERE item = $2", left-3, "apples")
		return err
	})
	if errors.Is(err, fence.ErrStale) {
		log.Print("nothing was sold, because a newer holder has opened the gate")
	} else if err != nil {
		log.Print(err)
	}
}
