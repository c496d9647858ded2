//go:build linux

package gates

import (
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	gormpostgres "gorm.io/driver/postgres"
	"gorm.io/gorm"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/locktest"
	"example.com/redlock/test/internal/fixture"
)

// The lease is lost while the sale waits for a row. Reporting that as a failure would make a retry sell the apples twice.
func TestManualsProgramReportsACommittedSaleAsSuccess(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "apples")
	fixture.Must(t, cliproc.Build("../../postgres/examples/apples", program))
	ctx, d, nodes := bounded(t), withApples(t), fixture.StartRedis(t, 1).URLs()
	lk, err := openLocker(ctx, nodes)
	fixture.Must(t, err)
	defer lk.Close(ctx)
	apples := cliproc.Client{Path: program}
	apples.Want(t, 0, nodes[0], urlOf(t, d.db))
	d.wantApples(t, 7)

	resume := d.blockApples(t)
	sale := apples.Start(t, nodes[0], urlOf(t, d.db))
	d.awaitWaiter(t)
	fixture.Must(t, lk.Break(ctx, "apples", &redlock.BreakOptions{Now: true}))
	sale.AwaitStderr("lost")
	resume()
	sale.WantExit(0)
	d.wantApples(t, 4)
}

func withApples(t *testing.T) database {
	d := database{db: postgres(t)}
	d.exec(t, "CREATE TABLE stock AS SELECT 'apples' AS item, 10 AS count")
	return d
}

func (d database) blockApples(t *testing.T) (resume func()) {
	tx, err := d.db.BeginTx(bounded(t), nil)
	fixture.Must(t, err)
	_, err = tx.Exec("SELECT FROM stock FOR UPDATE")
	fixture.Must(t, err)
	return func() { fixture.Must(t, tx.Commit()) }
}

func (d database) wantApples(t *testing.T, want int) {
	t.Helper()
	var left int
	fixture.Must(t, d.db.QueryRowContext(bounded(t), "SELECT count FROM stock").Scan(&left))
	if left != want {
		t.Errorf("%d apples are left, want %d", left, want)
	}
}

// sellBySQL has the lines of docs/gates.md for database/sql.
func sellBySQL(ctx context.Context, db *sql.DB, lease *redlock.Lease) error {
	gate := sqlgate.New(nil)
	return gate.Do(ctx, db, lease.Name(), lease.Token(), func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, "UPDATE stock SET count = count - 3 WHERE item = 'apples'")
		return err
	})
}

func TestManualShowsAWorkingSQLWrite(t *testing.T) {
	t.Parallel()
	ctx, d := bounded(t), withApples(t)
	fixture.Must(t, sqlgate.CreateTable(ctx, d.db))
	lk, _ := locktest.New(t, 3, nil)
	fixture.Must(t, lk.Do(ctx, "apples", nil, func(ctx context.Context, l *redlock.Lease) error { return sellBySQL(ctx, d.db, l) }))
	d.wantApples(t, 7)
}

func TestManualsLinesPutGORMInTheGatesTransaction(t *testing.T) {
	t.Parallel()
	for _, prepare := range []bool{false, true} {
		ctx, d := bounded(t), withApples(t)
		fixture.Must(t, sqlgate.CreateTable(ctx, d.db))
		const never = 10 * 365 * 24 * time.Hour // with any other TTL, GORM starts a goroutine that cannot be stopped
		gormDB, err := gorm.Open(gormpostgres.New(gormpostgres.Config{Conn: d.db}), &gorm.Config{PrepareStmt: prepare, PrepareStmtTTL: never})
		fixture.Must(t, err)
		sell := func(orm *gorm.DB) error {
			return orm.Table("stock").Where("item = ?", "apples").Update("count", gorm.Expr("count - 3")).Error
		}
		for _, outcome := range []error{errors.New("changed my mind"), nil} {
			err := sqlgate.New(nil).Do(ctx, d.db, "apples", 5, func(tx *sql.Tx) error {
				orm := gormDB.WithContext(ctx)
				orm.Statement.ConnPool = tx
				fixture.Must(t, sell(orm))
				fixture.Must(t, orm.Transaction(sell))
				return outcome
			})
			if err != outcome {
				t.Errorf("got error %v, want %v", err, outcome)
			}
		}
		d.wantApples(t, 4)
		fixture.Must(t, sell(gormDB)) // which must not have kept the transaction
		d.wantApples(t, 1)
	}
}

const (
	noteGates   = "CREATE TABLE redlock_old AS SELECT * FROM redlock_gate"
	removeGates = `DELETE FROM redlock_gate WHERE (resource, exclusive_token, shared_token) IN
  (SELECT resource, exclusive_token, shared_token FROM redlock_old)`
	dropNotes = "DROP TABLE redlock_old"
)

// The tokens of the resources are far apart, as they are with several stores or with offsets.
func TestManualRemovesOnlyGatesWithoutANewHolder(t *testing.T) {
	for _, statement := range []string{noteGates, removeGates, dropNotes} {
		wantInManual(t, statement+";\n")
	}
	eachDatabase(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		for resource, token := range map[string]fence.Token{"idle": 1_000_000, "written": 33, "read": 33} {
			fixture.Must(t, d.do(ctx, resource, exclusive(token), noWork))
		}
		d.exec(t, noteGates)
		kept := map[string]fence.Claim{"written": exclusive(34), "read": shared(34), "new": exclusive(34)}
		for resource, c := range kept {
			fixture.Must(t, d.do(ctx, resource, c, noWork))
		}
		d.exec(t, removeGates, dropNotes)
		var left int
		fixture.Must(t, d.db.QueryRowContext(ctx, "SELECT count(*) FROM redlock_gate").Scan(&left))
		if left != len(kept) {
			t.Errorf("%d gates are left, want %d", left, len(kept))
		}
		for resource := range kept {
			if err := d.do(ctx, resource, exclusive(33), noWork); !errors.Is(err, fence.ErrStale) {
				t.Errorf("%s: a late holder got error %v, want fence.ErrStale", resource, err)
			}
		}
		fixture.Must(t, d.do(ctx, "idle", exclusive(1_000_001), noWork))
	})
}

func TestManualKeepsAGateThatIsOpenedDuringTheRemoval(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		ctx, removed := bounded(t), make(chan error, 1)
		fixture.Must(t, d.write(ctx, 33, "10"))
		d.exec(t, noteGates)
		fixture.Must(t, d.do(ctx, "stock", exclusive(35), func(transaction) error {
			go func() {
				_, err := d.db.ExecContext(ctx, removeGates)
				removed <- err
			}()
			d.awaitWaiter(t)
			return nil
		}))
		fixture.Must(t, <-removed)
		if err := d.write(ctx, 34, "late"); !errors.Is(err, fence.ErrStale) {
			t.Errorf("got error %v, want fence.ErrStale", err)
		}
	})
}

func TestManualNamesAllThatOtherGatesLeaveBehind(t *testing.T) {
	t.Parallel()
	ctx, c, dir := bounded(t), redis(t), t.TempDir()
	for _, open := range lastingGates(t, c, sqlite(t), filepath.Join(dir, "FILE")) {
		fixture.Must(t, errors.Join(open(33, false), open(34, true)))
	}
	keys, err := c.Client.Do(ctx, c.B().Keys().Pattern("*").Build()).AsStrSlice()
	fixture.Must(t, err)
	keys = slices.DeleteFunc(keys, func(key string) bool { // receipts expire by themselves
		ttl, err := c.Client.Do(ctx, c.B().Pttl().Key(key).Build()).AsInt64()
		return err == nil && ttl > 0
	})
	files, err := fs.Glob(os.DirFS(dir), "*")
	fixture.Must(t, err)
	wantInManual(t, "`DEL "+strings.ReplaceAll(strings.Join(keys, " "), "{x}", "{TAG}")+"`")
	wantInManual(t, "`rm "+strings.Join(files, " ")+"`")
}

func TestManualShowsTheOptionForOtherDatabases(t *testing.T) {
	t.Parallel()
	db, ctx := defaultMySQL.open(t), bounded(t)
	fixture.Must(t, sqlgate.CreateTable(ctx, db))
	gate := sqlgate.New(&sqlgate.Options{Placeholders: sqlgate.Question})
	fixture.Must(t, gate.Do(ctx, db, "apples", 1, func(*sql.Tx) error { return nil }))
}

func TestManualShowsTheErrorOfALateWrite(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		fixture.Must(t, d.do(ctx, "apples", exclusive(34), noWork))
		err := d.do(ctx, "apples", exclusive(33), noWork)
		if !errors.Is(err, fence.ErrStale) {
			t.Fatalf("got %v, want ErrStale", err)
		}
		wantInManual(t, "```\n"+err.Error()+"\n```\n")
	})
}

func wantInManual(t *testing.T, text string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/gates.md")
	fixture.Must(t, err)
	if !strings.Contains(string(page), text) {
		t.Errorf("docs/gates.md does not show:\n%s", text)
	}
}
