//go:build linux

package gates

import (
	"database/sql"
	"errors"
	"flag"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/mysqlserver"
	"example.com/redlock/test/internal/fixture"
)

var galeraTries = flag.Int("galera.tries", 0, "how often each test on Galera provokes a conflict; 0 skips these tests")

// galera returns one database through the two nodes of a new cluster.
func galera(t *testing.T) (nodes [2]database) {
	if *galeraTries == 0 {
		t.Skip("make suite NAME=galera runs this test")
	}
	var (
		server *mysqlserver.Server
		admin  database
		err    error
	)
	for i := range nodes {
		server, err = mysqlserver.StartGalera(bounded(t), server)
		fixture.Must(t, err)
		stop := server.Stop
		t.Cleanup(func() { fixture.Must(t, stop()) })
		address := "root@unix(" + server.Socket() + ")/"
		admin.db = openDB(t, "mysql", address)
		await.True(t, time.Minute, "the node is ready", func() bool {
			var name, ready string
			return admin.db.QueryRow("SHOW STATUS LIKE 'wsrep_ready'").Scan(&name, &ready) == nil && ready == "ON"
		})
		nodes[i] = database{gate: sqlgate.New(question), db: openDB(t, "mysql", address+"shop")}
	}
	admin.exec(t, "CREATE DATABASE shop")
	nodes[1].exec(t, sqlgate.MySQLSchema, "CREATE TABLE writes (id BIGINT PRIMARY KEY, token BIGINT)")
	await.True(t, time.Minute, "the other node has the tables", func() bool {
		_, err := nodes[0].db.Exec("SELECT * FROM writes")
		return err == nil
	})
	return nodes
}

// caughtUp makes a query wait for all commits on other nodes.
const caughtUp = "SET STATEMENT wsrep_sync_wait = 1 FOR "

// TestGaleraRefusesALateWrite: a holder is still reading on one node when the next commits on the other.
// Galera ends the first transaction, sometimes without an error.
func TestGaleraRefusesALateWrite(t *testing.T) {
	nodes, ctx := galera(t), t.Context()
	a, b := nodes[0], nodes[1]
	silent := 0
	for try := range *galeraTries {
		older := fence.Token(2*try + 1)
		var (
			rival    sync.WaitGroup
			rivalErr = errors.New("the work has not run")
			replaced atomic.Bool
		)
		err := b.gate.Do(ctx, b.db, "stock", older, func(tx *sql.Tx) error {
			rival.Go(func() {
				defer replaced.Store(true)
				rivalErr = a.gate.Do(ctx, a.db, "stock", older+1, nothing)
			})
			for !replaced.Load() {
				if err := tx.QueryRow("SELECT count(*) FROM writes WHERE id = ?", try).Scan(new(int)); err != nil {
					return err
				}
			}
			_, err := tx.Exec("INSERT INTO writes VALUES (?, ?)", try, older)
			return err
		})
		rival.Wait()
		fixture.Must(t, rivalErr)
		if landed := b.number(t, caughtUp+"SELECT count(*) FROM writes"); landed != 0 || err == nil {
			t.Fatalf("try %d: %d late writes were committed, and Do returned %v", try, landed, err)
		}
		if !hasNumber(err, deadlock) {
			silent++
		}
	}
	t.Logf("Galera ended %d of %d transactions without reporting the conflict", silent, *galeraTries)
}

// TestGaleraKeepsHoldersInOrder while they race on both nodes, so that conflicts also hit the gate's own
// statements. Exactly the calls that succeed leave a write.
func TestGaleraKeepsHoldersInOrder(t *testing.T) {
	nodes, ctx := galera(t), t.Context()
	var calls, succeeded atomic.Int64
	together(t, 4, func(i int) error {
		d := nodes[i%2]
		for call := calls.Add(1); call <= int64(*galeraTries); call = calls.Add(1) {
			token := fence.Token(1 + call/4)
			err := d.gate.Do(ctx, d.db, "stock", token, func(tx *sql.Tx) error {
				var last int
				if err := tx.QueryRow("SELECT coalesce(max(id), ?) FROM writes", 0).Scan(&last); err != nil {
					return err
				}
				_, err := tx.Exec("INSERT INTO writes VALUES (?, ?)", last+1, token)
				return err
			})
			if err == nil {
				succeeded.Add(1)
			}
		}
		return nil
	})
	t.Logf("%d of %d calls succeeded", succeeded.Load(), *galeraTries)
	for _, d := range nodes {
		if n := d.number(t, caughtUp+"SELECT count(*) FROM writes"); n != int(succeeded.Load()) || n == 0 {
			t.Errorf("%d writes were committed", n)
		}
		if n := d.number(t, "SELECT count(*) FROM writes a JOIN writes b ON b.id = a.id + 1 WHERE b.token < a.token"); n != 0 {
			t.Errorf("%d writes follow a write with a newer token", n)
		}
	}
}
