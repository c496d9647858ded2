//go:build linux

package compat

import (
	"context"
	"database/sql"
	"fmt"
	"syscall"
	"testing"

	_ "github.com/go-sql-driver/mysql"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/mysqlserver"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/fixture"
)

const gateProgram = "testdata/gate"

// The exit codes of gateProgram.
const (
	exitStale       = 3
	exitOldSnapshot = 4
)

// gateRow is a resource with the last tokens that have opened its gate. A shared token of 0 means no reader.
type gateRow struct {
	name              string
	exclusive, shared uint64
}

// gateTables are the recorded tables, by the type of their names. Only binary names can differ in nothing
// but letter case, accents or trailing spaces.
var gateTables = map[string][]gateRow{
	"text":   {{"invoice/42 ü%", 4102444800000001, 0}, {"report", 10, 20}},
	"binary": {{"invoice/42 ü%", 4102444800000001, 0}, {"report", 10, 20}, {"Report", 30, 0}, {"réport", 40, 0}, {"report ", 50, 0}},
}

// TestMySQLGate has today's sqlgate open the tables that a release has written, and share a table with the latest one.
func TestMySQLGate(t *testing.T) {
	t.Parallel()
	server := startMySQL(t)
	for _, r := range releasesSince(v05) {
		for kind, rows := range gateTables {
			t.Run(r.name+"/"+kind, func(t *testing.T) {
				db, dsn := newDatabase(t, server)
				_, err := db.Exec(readText(t, r.inherited(gateDump(kind))))
				fixture.Must(t, err)
				opensStoredGate(t, buildToday(t, gateProgram).With(dsn), kind, rows)
			})
		}
	}
	for kind := range gateTables {
		t.Run("old first/"+kind, func(t *testing.T) {
			shareGate(t, server, kind, latest.build(t, gateProgram), buildToday(t, gateProgram))
		})
		t.Run("new first/"+kind, func(t *testing.T) {
			shareGate(t, server, kind, buildToday(t, gateProgram), latest.build(t, gateProgram))
		})
	}
}

func gateDump(kind string) string { return "stored/gate-" + kind + ".sql" }

// opensStoredGate tries the tokens on both sides of each stored one.
func opensStoredGate(t *testing.T, gate cliproc.Client, kind string, rows []gateRow) {
	gate.Want(t, 0, "create", kind) // as a program does at each start
	for _, row := range rows {
		lowestWriter := max(row.exclusive, row.shared+1)
		gate.Want(t, exitStale, "read", row.name, fmt.Sprint(row.exclusive))
		gate.Want(t, exitStale, "add", row.name, fmt.Sprint(lowestWriter-1))
		gate.Want(t, 0, "add", row.name, fmt.Sprint(lowestWriter))
	}
}

// shareGate uses a table that the first version has created.
func shareGate(t *testing.T, server *mysqlserver.Server, kind string, first, second cliproc.Client) {
	db, dsn := newDatabase(t, server)
	first, second = first.With(dsn), second.With(dsn)
	first.Want(t, 0, "create", kind)
	first.Want(t, 0, "add", "job", "2")
	second.Want(t, exitStale, "add", "job", "1")
	first.Want(t, 0, "read", "job", "4")
	second.Want(t, exitStale, "add", "job", "3")

	// The next holder waits for an open transaction, and then sees what it has written.
	slow := first.Start(t, "slow-add", "job", "5")
	slow.Line()
	next := second.Start(t, "add", "job", "6")
	await.True(t, patience, "the next holder waits at the gate", func() (waits bool) {
		fixture.Must(t, db.QueryRow(`SELECT COUNT(*) > 0 FROM information_schema.processlist
			WHERE id <> CONNECTION_ID() AND db = DATABASE() AND info LIKE '%redlock_gate%'`).Scan(&waits))
		return waits
	})
	slow.Signal(syscall.SIGUSR1)
	slow.WantExit(0)
	if counter := next.Line(); counter != "3" {
		t.Errorf("the counter is %s after three additions", counter)
	}
	next.WantExit(0)

	// The token stays the same, so only the column opened shows that the snapshot misses a write.
	late := first.Start(t, "late-add", "job", "7")
	late.Line()
	second.Want(t, 0, "add", "job", "6")
	late.Signal(syscall.SIGUSR1)
	late.WantExit(exitOldSnapshot)
}

func startMySQL(t *testing.T) *mysqlserver.Server {
	need.Installed(t, need.MariaDB)
	ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
	defer cancel()
	server, err := mysqlserver.Start(ctx)
	fixture.Must(t, err)
	t.Cleanup(func() { _ = server.Stop() })
	// Recent versions of MariaDB would refuse an old snapshot before the gate does. Other servers lack the variable.
	_, _ = connectMySQL(t, server, "").Exec("SET GLOBAL innodb_snapshot_isolation = OFF")
	return server
}

// newDatabase returns an empty database, and the setting with which the program gate uses it.
func newDatabase(t *testing.T, server *mysqlserver.Server) (db *sql.DB, setting string) {
	name := newNamespace()
	_, err := connectMySQL(t, server, "").Exec("CREATE DATABASE " + name + " CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci")
	fixture.Must(t, err)
	return connectMySQL(t, server, name), "DSN=" + mysqlDSN(server, name)
}

func mysqlDSN(server *mysqlserver.Server, database string) string {
	return "root@unix(" + server.Socket() + ")/" + database
}

func connectMySQL(t *testing.T, server *mysqlserver.Server, database string) *sql.DB {
	db, err := sql.Open("mysql", mysqlDSN(server, database)+"?multiStatements=true")
	fixture.Must(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}
