package once_test

import (
	"context"
	"fmt"
	"log"
	"sync"

	"example.com/redlock"
	"example.com/redlock/locktest"
	"example.com/redlock/once"
)

// The name contains the user, because all callers with that name get the same token.
func ExampleGet() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	var tokens sync.Map // stands for a store that all processes share
	for _, user := range []string{"ann", "bob", "ann"} {
		look := func(context.Context) (string, bool, error) {
			stored, _ := tokens.Load(user)
			token, found := stored.(string)
			return token, found, nil
		}
		refresh := func(context.Context, *redlock.Lease) (string, error) {
			fmt.Println("refreshing for", user)
			token := "token of " + user
			tokens.Store(user, token)
			return token, nil
		}
		token, err := once.Get(ctx, lk, "token/"+user, nil, look, refresh)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(token)
	}
	// Output:
	// refreshing for ann
	// token of ann
	// refreshing for bob
	// token of bob
	// token of ann
}

// Every replica of a service calls Do at start-up. One migrates the database, and the others wait for it.
func ExampleDo() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	const latest = 7
	db := &database{version: 5}
	for _, replica := range []string{"a", "b"} {
		upToDate := func(ctx context.Context) (bool, error) {
			version, err := db.readVersion(ctx) // 0 if there is no table yet
			return version >= latest, err
		}
		migrate := func(ctx context.Context, l *redlock.Lease) error {
			version, err := db.readVersion(ctx)
			for ; err == nil && version < latest; version++ {
				err = db.applyInTransaction(ctx, version+1)
			}
			return err
		}
		_, err := once.Do(ctx, lk, "migrate", nil, upToDate, migrate)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("replica", replica, "is ready")
	}
	// Output:
	// applying step 6
	// applying step 7
	// replica a is ready
	// replica b is ready
}

// database stands for an SQL database with a row for the version of its schema.
type database struct{ version int }

func (db *database) readVersion(context.Context) (int, error) { return db.version, nil }

// applyInTransaction stands for one transaction, which locks the version's row, applies the step and records it.
func (db *database) applyInTransaction(_ context.Context, step int) error {
	if db.version != step-1 {
		return fmt.Errorf("step %d does not follow version %d", step, db.version)
	}
	fmt.Println("applying step", step)
	db.version = step
	return nil
}
