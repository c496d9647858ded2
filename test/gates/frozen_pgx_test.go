//go:build linux

package gates

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/postgres/pgxgate"
	"example.com/redlock/test/internal/fixture"
)

// The moments at which a holder freezes, which are also its roles.
const (
	beforeTransaction = "before its transaction"
	inTransaction     = "in its transaction"
	inResult          = "in a large result"
)

// holdWithPgx writes through pgxgate, and prints the outcome. At the given moment it waits to be stopped and continued.
func holdWithPgx(moment string) error {
	ctx, continued := context.Background(), make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	reach := func(now string) {
		if now == moment {
			fmt.Println("ready")
			<-continued
		}
	}
	lk, err := openLocker(ctx, strings.Split(os.Getenv(nodesEnv), ","))
	if err != nil {
		return err
	}
	pool, err := pgxpool.New(ctx, os.Getenv(dsnEnv))
	if err != nil {
		return err
	}
	lease, err := lk.Acquire(ctx, name, &redlock.AcquireOptions{TTL: ttl})
	if err != nil {
		return err
	}
	reach(beforeTransaction)
	err = pgxgate.Do(ctx, pool, name, lease.Token(), func(tx pgx.Tx) error {
		if err := (pgxTx{ctx, tx}).exec("INSERT INTO stock VALUES ('late')"); err != nil {
			return err
		}
		reach(inTransaction)
		rows, _ := tx.Query(ctx, "SELECT repeat('x', 1000) FROM generate_series(1, 100000)", pgx.QueryExecModeExec)
		rows.Next()
		reach(inResult)
		rows.Close()
		return nil // a careless holder must not commit either
	})
	fmt.Printf("failed: %v, stale: %v\n", err != nil, errors.Is(err, fence.ErrStale))
	return nil
}

// The lock is on Redis, and neither PostgreSQL nor the pool has any setting. The cases in a transaction take the gate's 30 s.
func TestPgxgateOutlastsAFrozenHolder(t *testing.T) {
	testaid.Nightly(t, "it waits for the 30 s after which a gate ends a frozen holder's transaction")
	t.Parallel()
	for _, moment := range []string{beforeTransaction, inTransaction, inResult} {
		t.Run(moment, func(t *testing.T) {
			t.Parallel()
			eachRoute(t, func(t *testing.T, d database, url string) {
				nodes := fixture.StartRedis(t, 1).URLs()
				holder, out := stoppable(t, moment, nodes, places{dsn: url})
				if text := readLine(t, out); text != "ready" {
					t.Fatalf("the first holder printed %q, want it to be ready", text)
				}
				fixture.Must(t, holder.Process.Signal(syscall.SIGSTOP))

				ctx := bounded(t)
				lk, err := openLocker(ctx, nodes)
				fixture.Must(t, err)
				defer lk.Close(ctx)
				lease, err := lk.Acquire(ctx, name, nil)
				fixture.Must(t, err)
				defer lease.Release(ctx) // or Close would wait for it
				fixture.Must(t, d.byPgxgate(t, url).write(ctx, lease.Token(), "successor"))

				fixture.Must(t, holder.Process.Signal(syscall.SIGCONT))
				if got, want := readLine(t, out), fmt.Sprint("failed: true, stale: ", moment == beforeTransaction); got != want {
					t.Errorf("the first holder printed %q, want %q", got, want)
				}
				var stock string
				fixture.Must(t, d.db.QueryRowContext(ctx, "SELECT string_agg(value, ' ') FROM stock").Scan(&stock))
				if stock != "successor" {
					t.Errorf("the stock is %q, want only the successor's write", stock)
				}
			})
		})
	}
}
