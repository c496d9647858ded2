//go:build linux

package gates

import (
	"crypto/rand"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/go-sql-driver/mysql"

	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/internal/testkit/mysqlserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/fixture"
)

// mysqlServer is the MariaDB or MySQL of all tests of this package, started by the first that needs it
// and stopped by TestMain.
var mysqlServer struct {
	sync.Mutex // guards Server
	*mysqlserver.Server
}

// insertIgnore is what earlier versions suggested for MySQL, together with sqlgate.Schema.
var insertIgnore = &sqlgate.Options{Placeholders: sqlgate.Question, Insert: "INSERT IGNORE INTO redlock_gate VALUES (?, 0, 0, 0)"}

var (
	defaultMySQL    = databaseKind{"mysql", mysqlWith(""), question, sqlgate.MySQLSchema}
	textMySQL       = databaseKind{"mysql with a text column", mysqlWith(""), insertIgnore, sqlgate.Schema}
	snapshotMariaDB = databaseKind{"mariadb snapshot isolation", mysqlWith("innodb_snapshot_isolation=ON"), question, sqlgate.MySQLSchema}
	mysqlKinds      = []databaseKind{
		defaultMySQL,
		textMySQL,
		{"mysql read committed", mysqlWith("transaction_isolation='READ-COMMITTED'"), question, sqlgate.MySQLSchema},
		{"mysql serializable", mysqlWith("transaction_isolation='SERIALIZABLE'"), question, sqlgate.MySQLSchema},
		{"mysql without strict mode", mysqlWith("sql_mode='ANSI'&clientFoundRows=true&interpolateParams=true"), question, sqlgate.MySQLSchema},
		snapshotMariaDB,
		{"mariadb serializable snapshots", mysqlWith("innodb_snapshot_isolation=ON&transaction_isolation='SERIALIZABLE'"), question, sqlgate.MySQLSchema},
	}
)

// mysqlWith returns a function that opens a new database with the parameters of a DSN.
func mysqlWith(parameters string) func(*testing.T) *sql.DB {
	return func(t *testing.T) *sql.DB {
		t.Helper()
		address := "root@unix(" + mysqlSocket(t) + ")/"
		admin := openDB(t, "mysql", address)
		admin.SetMaxIdleConns(0)
		name := "t" + rand.Text()
		_, err := admin.Exec("CREATE DATABASE " + name + " CHARACTER SET utf8mb4")
		fixture.Must(t, err)
		return openDB(t, "mysql", address+name+"?"+adapt(t, admin, parameters))
	}
}

// adapt makes the parameters mean the same on every server.
func adapt(t *testing.T, server *sql.DB, parameters string) string {
	t.Helper()
	has := func(variable string) bool {
		_, err := server.Exec("DO @@" + variable)
		if !hasNumber(err, unknownVariable) {
			fixture.Must(t, err)
		}
		return err == nil
	}
	if !has("transaction_isolation") { // MariaDB before 11.1
		parameters = strings.ReplaceAll(parameters, "transaction_isolation", "tx_isolation")
	}
	const idleTransactions = "idle_transaction_timeout"
	if strings.Contains(parameters, idleTransactions) && !has(idleTransactions) {
		t.Skipf("this server has no %s", idleTransactions)
	}
	const snapshots = "innodb_snapshot_isolation"
	switch wanted, exists := strings.Contains(parameters, snapshots), has(snapshots); {
	case wanted && !exists:
		t.Skipf("this server has no %s", snapshots)
	case !wanted && exists:
		parameters += "&" + snapshots + "=OFF" // the default depends on the version
	}
	return parameters
}

func mysqlSocket(t *testing.T) string {
	t.Helper()
	need.Installed(t, need.MariaDB)
	mysqlServer.Lock()
	defer mysqlServer.Unlock()
	if mysqlServer.Server == nil {
		var err error
		mysqlServer.Server, err = mysqlserver.Start(bounded(t))
		fixture.Must(t, err)
	}
	return mysqlServer.Socket()
}

func stopMySQL() error {
	mysqlServer.Lock()
	defer mysqlServer.Unlock()
	if mysqlServer.Server == nil {
		return nil
	}
	return mysqlServer.Stop()
}

// The numbers of MySQL's errors.
const (
	recordChanged   = 1020
	unknownVariable = 1193
	lockWaitTimeout = 1205
	deadlock        = 1213
)

func hasNumber(err error, number uint16) bool {
	return errors.Is(err, &mysql.MySQLError{Number: number})
}
