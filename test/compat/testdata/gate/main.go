// Command gate protects a counter in MySQL or MariaDB. The tests build it with today's packages and with
// those of the latest release, so it may use only what both have.
//
//	gate create binary|text   create the counter, and the gate's table with this kind of names
//	gate read NAME TOKEN      print the counter, as the holder of a shared lease
//	gate add NAME TOKEN       add one to the counter, and print the result
//	gate slow-add NAME TOKEN  the same, but pause between reading and writing
//	gate late-add NAME TOKEN  the same, but take a snapshot and pause before opening the gate
//
// The variable DSN selects the database. A pause prints "paused" and lasts until SIGUSR1. The exit code
// is 3 for a stale token and 4 for an old snapshot. Any other error causes a panic.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	_ "github.com/go-sql-driver/mysql"

	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
)

func main() {
	ctx := context.Background()
	db := get(sql.Open("mysql", os.Getenv("DSN")))
	if os.Args[1] == "create" {
		create(ctx, db, os.Args[2])
		return
	}
	err := use(ctx, db, os.Args[1], os.Args[2], fence.Token(get(strconv.ParseUint(os.Args[3], 10, 64))))
	if _, stale := errors.AsType[*fence.StaleError](err); stale {
		os.Exit(3)
	}
	if errors.Is(err, sqlgate.ErrOldSnapshot) {
		os.Exit(4)
	}
	must(err)
}

func create(ctx context.Context, db *sql.DB, names string) {
	if names == "text" {
		get(db.Exec(sqlgate.Schema))
	}
	must(sqlgate.CreateTable(ctx, db))
	get(db.Exec("CREATE TABLE counter (n BIGINT NOT NULL)"))
	get(db.Exec("INSERT INTO counter VALUES (0)"))
}

func use(ctx context.Context, db *sql.DB, action, name string, token fence.Token) error {
	gate := sqlgate.New(&sqlgate.Options{Placeholders: sqlgate.Question})
	add := func(tx *sql.Tx) error {
		n := counter(tx) + 1
		if action == "slow-add" {
			pause()
		}
		get(tx.Exec("UPDATE counter SET n = ?", n))
		fmt.Println(n)
		return nil
	}
	switch action {
	case "read":
		return gate.DoShared(ctx, db, name, token, func(tx *sql.Tx) error {
			fmt.Println(counter(tx))
			return nil
		})
	case "add", "slow-add":
		return gate.Do(ctx, db, name, token, add)
	case "late-add":
		tx := get(db.Begin())
		counter(tx)
		pause()
		if err := gate.Open(ctx, tx, name, token); err != nil {
			return err
		}
		must(add(tx))
		return tx.Commit()
	}
	return fmt.Errorf("unknown action %q", action)
}

func counter(tx *sql.Tx) (n int64) {
	must(tx.QueryRow("SELECT n FROM counter").Scan(&n))
	return n
}

func pause() {
	resume := make(chan os.Signal, 1)
	signal.Notify(resume, syscall.SIGUSR1)
	fmt.Println("paused")
	<-resume
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func get[T any](v T, err error) T {
	must(err)
	return v
}
