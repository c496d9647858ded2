//go:build linux

package gates

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/fence/httpgate"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/gatemodel"
	"example.com/redlock/test/internal/fixture"
)

// TestSQLRefusesALateWrite: A reads and is suspended; B, who has the lock now, reads; A's write
// comes too late, before B's.
// Faults: B26.
func TestSQLRefusesALateWrite(t *testing.T) {
	eachSetting(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		if err := d.write(ctx, 5, "10"); err != nil {
			t.Fatal(err)
		}
		if got, err := d.read(ctx, fence.Claim{Token: 6}); got != "10" || err != nil {
			t.Fatalf("read returned %q, %v; want 10", got, err)
		}
		err := d.write(ctx, 5, "9")
		stale, ok := errors.AsType[*fence.StaleError](err)
		if !ok || stale.Claim.Token != 5 || stale.Seen.Token != 6 || stale.Resource != "stock" {
			t.Errorf("late write: %v", err)
		}
		if _, err := d.read(ctx, fence.Claim{Token: 5}); !errors.Is(err, fence.ErrStale) {
			t.Errorf("late read: got %v, want ErrStale", err)
		}
		if err := d.write(ctx, 6, "7"); err != nil {
			t.Error(err)
		}
		if got, err := d.read(ctx, fence.Claim{Token: 6}); got != "7" || err != nil {
			t.Errorf("read returned %q, %v; want 7", got, err)
		}
	})
}

// TestSQLForgets: the row of the gate is deleted between two transactions. Each opens the
// gate, so the next is believed, whoever it is of: a late holder, too, until a newer one has
// come. Nobody deletes the row while a transaction is inside.
// Faults: F81.
func TestSQLForgets(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		forget := func() {
			if _, err := d.db.ExecContext(ctx, "DELETE FROM redlock_gate"); err != nil {
				t.Error(err)
			}
		}
		for _, token := range []fence.Token{5, 6} {
			if err := d.write(ctx, token, "10"); err != nil {
				t.Fatal(err)
			}
		}
		forget()
		for _, step := range []struct {
			token fence.Token
			want  error
		}{{5, nil}, {6, nil}, {5, fence.ErrStale}} {
			if err := d.write(ctx, step.token, "9"); !errors.Is(err, step.want) {
				t.Errorf("token %d: %v, want %v", step.token, err, step.want)
			}
		}

		forgotten := make(chan struct{})
		err := d.do(ctx, "stock", exclusive(7), func(transaction) error {
			go func() { forget(); close(forgotten) }()
			select {
			case <-forgotten:
				t.Error("the row was deleted under a transaction")
			case <-time.After(100 * time.Millisecond): // passes if it is too short, too
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
		<-forgotten
	})
}

func TestSQLAgainstModel(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		gatemodel.Run(t, 1, 400, func(c fence.Claim) (*gatemodel.Opened, error) {
			_, err := d.read(ctx, c)
			o := &gatemodel.Opened{Read: func() (string, error) { return d.read(ctx, c) }}
			if !c.Shared {
				o.Write = func(v string) error { return d.write(ctx, c.Token, v) }
			}
			return o, err
		})
	})
}

// TestSQLManyOpenFirst: sixteen transactions open a new resource at once. None
// fails but those that are stale, and the highest token has been admitted.
func TestSQLManyOpenFirst(t *testing.T) {
	eachSetting(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		for round := range 4 {
			resource := fmt.Sprint("resource ", round)
			var mu sync.Mutex
			var admitted []fence.Token
			var all sync.WaitGroup
			start := make(chan struct{})
			for i := range 16 {
				all.Go(func() {
					<-start
					token := fence.Token(1 + i)
					err := d.do(ctx, resource, exclusive(token), func(transaction) error {
						mu.Lock()
						defer mu.Unlock()
						admitted = append(admitted, token)
						return nil
					})
					if err != nil && !errors.Is(err, fence.ErrStale) {
						t.Errorf("token %d: %v", token, err)
					}
				})
			}
			close(start)
			all.Wait()
			if !slices.IsSorted(admitted) || !slices.Contains(admitted, 16) {
				t.Errorf("admitted, in this order: %v", admitted)
			}
		}
	})
}

// TestSQLOneInsideAtATime: until A's transaction ends, B's is not admitted; then
// B reads what A has written.
func TestSQLOneInsideAtATime(t *testing.T) {
	eachSetting(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		for _, there := range []bool{false, true} { // the row
			read := make(chan string, 1)
			err := d.do(ctx, "stock", exclusive(5), func(tx transaction) error {
				go func() {
					got, err := d.read(ctx, fence.Claim{Token: 5})
					if err != nil {
						t.Error(err)
					}
					read <- got
				}()
				select {
				case <-read:
					t.Error("two are inside")
				case <-time.After(100 * time.Millisecond): // passes if it is too short, too
				}
				return tx.exec(d.set, fmt.Sprint("A", there))
			})
			if err != nil {
				t.Fatal(err)
			}
			if got := <-read; got != fmt.Sprint("A", there) {
				t.Errorf("B read %q", got)
			}
		}
	})
}

// TestSQLFailedWork: what work did is undone, but the gate stays open: what work
// has read is good for the next transaction. Also after an error of the database,
// which would fail all further statements of PostgreSQL.
func TestSQLFailedWork(t *testing.T) {
	eachSetting(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		nothingToDo := errors.New("nothing to do")
		if err := d.write(ctx, 5, "10"); err != nil {
			t.Fatal(err)
		}
		fail := func(tx transaction) error { return errors.Join(tx.exec(d.set, "lost"), nothingToDo) }
		mistake := func(tx transaction) error {
			return fmt.Errorf("%w: %w", nothingToDo, tx.exec("INSERT INTO nowhere VALUES (1)"))
		}
		token := fence.Token(6)
		for _, work := range []func(transaction) error{fail, mistake} {
			for _, claim := range []func(fence.Token) fence.Claim{exclusive, shared} {
				if err := d.do(ctx, "stock", claim(token), work); !errors.Is(err, nothingToDo) || strings.Contains(err.Error(), "gate:") {
					t.Errorf("got error %v, want the function's error without a mention of the gate", err)
				}
				if err := d.write(ctx, token-1, "9"); !errors.Is(err, fence.ErrStale) {
					t.Errorf("between two of token %d: got %v, want ErrStale", token, err)
				}
				token++
			}
		}
		if got, err := d.read(ctx, fence.Claim{Token: token}); got != "10" || err != nil {
			t.Errorf("read returned %q, %v; want 10", got, err)
		}
	})
}

// TestSQLSharedIsReadOnly: PostgreSQL itself refuses that a reader writes, and the
// opening is committed all the same.
func TestSQLSharedIsReadOnly(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		d.db.SetMaxOpenConns(1)
		for i, statements := range [][]string{{"INSERT INTO stock VALUES ('9')"}, {"SET TRANSACTION READ WRITE", "INSERT INTO stock VALUES ('9')"}} {
			token := fence.Token(6 + i)
			err := d.do(ctx, "stock", shared(token), func(tx transaction) error {
				for _, s := range statements {
					if err := tx.exec(s); err != nil {
						return err
					}
				}
				return nil
			})
			if !hasCode(err, "25") {
				t.Errorf("%q returned %v, want an SQLSTATE of class 25", statements, err)
			}
			if err := d.do(ctx, "stock", exclusive(token), noWork); !errors.Is(err, fence.ErrStale) {
				t.Errorf("after %q: got %v, want ErrStale", statements, err)
			}
		}
		// The connection is as before for whoever gets it next.
		if _, err := d.read(ctx, shared(8)); err != nil {
			t.Error(err)
		}
		if err := d.write(ctx, 9, "10"); err != nil {
			t.Error(err)
		}
	})
}

// A careless function ignores a database error, after which PostgreSQL answers COMMIT with a rollback.
func TestSQLAbortedCommitIsAnError(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		err := d.do(bounded(t), "stock", exclusive(5), func(tx transaction) error {
			_ = tx.exec("INSERT INTO nowhere VALUES (1)")
			return nil
		})
		if err == nil {
			t.Error("got no error, although nothing was committed")
		}
	})
}

func TestSQLPanicFreesTheGate(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		func() {
			defer func() { _ = recover() }()
			_ = d.do(ctx, "stock", exclusive(5), func(tx transaction) error { panic(tx.exec(d.set, "lost")) })
		}()
		if got, err := d.read(ctx, exclusive(6)); got != "" || err != nil {
			t.Errorf("got %q and error %v, want the unchanged stock", got, err)
		}
	})
}

func TestSQLSecondResource(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		both := func(second fence.Token, value string) error {
			return d.do(ctx, "stock", exclusive(5), func(tx transaction) error {
				return errors.Join(tx.open("orders", exclusive(second)), tx.exec(d.set, value))
			})
		}
		fixture.Must(t, both(34, "10"))
		if err := both(33, "late"); !errors.Is(err, fence.ErrStale) {
			t.Errorf("got error %v, want fence.ErrStale", err)
		}
		if got, err := d.read(ctx, exclusive(5)); got != "10" || err != nil {
			t.Errorf(`got %q and error %v, want "10"`, got, err)
		}
	})
}

// A late holder must not queue for the row, where it could freeze again and delay the current holder.
func TestSQLStaleTokenDoesNotWaitForTheRow(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		fixture.Must(t, d.write(ctx, 6, "10"))
		fixture.Must(t, d.do(ctx, "stock", shared(7), noWork))
		fixture.Must(t, d.do(ctx, "stock", exclusive(8), func(transaction) error {
			for _, late := range []fence.Claim{exclusive(5), exclusive(7), shared(6)} {
				if err := d.do(ctx, "stock", late, noWork); !errors.Is(err, fence.ErrStale) {
					t.Errorf("%v: got error %v, want fence.ErrStale", late, err)
				}
			}
			return nil
		}))
	})
}

func TestSQLTokenBecomesStaleWhileItWaits(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		for _, c := range []struct{ inside, waiting fence.Claim }{
			{exclusive(6), exclusive(5)}, {shared(8), exclusive(7)}, {exclusive(10), shared(9)}, {exclusive(11), shared(11)}, {shared(12), exclusive(12)},
		} {
			waited := make(chan error, 1)
			fixture.Must(t, d.do(ctx, "stock", c.inside, func(transaction) error {
				go func() { waited <- d.do(ctx, "stock", c.waiting, noWork) }()
				d.awaitWaiter(t)
				return nil
			}))
			err, want := <-waited, fence.StaleError{Resource: "stock", Claim: c.waiting, Seen: c.inside}
			if got, ok := errors.AsType[*fence.StaleError](err); !ok || *got != want {
				t.Errorf("got error %v, want %v", err, &want)
			}
		}
	})
}

// awaitWaiter waits until a session of the PostgreSQL database waits for a lock.
func (d database) awaitWaiter(t *testing.T) {
	t.Helper()
	await.True(t, time.Minute, "a session waits for a lock", func() bool {
		var n int
		err := d.db.QueryRow("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND datname = current_database()").Scan(&n)
		return err == nil && n == 1
	})
}

// TestSQLRollback: if the transaction cannot go on after work has failed, all of
// it is undone, and the error says so. The rows of one resource do not open
// another.
func TestSQLRollback(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		failure := errors.New("changed my mind")
		ctx, cancel := context.WithCancel(bounded(t))
		for what, end := range map[string]func(transaction){
			"the context ends":     func(transaction) { cancel() },
			"work ends it":         func(tx transaction) { _ = tx.rollback() },
			"the connection fails": func(tx transaction) { _ = tx.exec("SELECT pg_terminate_backend(pg_backend_pid())") },
		} {
			if d.name != "postgresql" && what == "the connection fails" {
				continue
			}
			err := d.do(ctx, "stock", exclusive(9), func(tx transaction) error { end(tx); return failure })
			if !errors.Is(err, failure) || !strings.Contains(err.Error(), "keep open") {
				t.Errorf("%s: Do returned %v, want the function's error and the text \"keep open\"", what, err)
			}
			ctx, cancel = context.WithCancel(bounded(t))
			if err := d.write(ctx, 5, "10"); err != nil {
				t.Errorf("%s: a later write with token 5 returned %v, want no error", what, err)
			}
		}
		cancel()
		ctx = bounded(t)
		if err := d.do(ctx, "another", exclusive(9), noWork); err != nil {
			t.Fatal(err)
		}
		if err := d.write(ctx, 5, "10"); err != nil {
			t.Error(err)
		}
		for _, bad := range []fence.Token{0, fence.MaxToken + 1} {
			if err := d.write(ctx, bad, "x"); !errors.Is(err, fence.ErrBadToken) {
				t.Errorf("a write with token %d returned %v, want ErrBadToken", bad, err)
			}
		}
		if err := d.write(ctx, fence.MaxToken, "x"); err != nil {
			t.Error(err)
		}
	})
}

// TestSQLErrorEndsTransaction: a caller who does not look at the error of Open
// changes nothing by what follows.
func TestSQLErrorEndsTransaction(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		if err := d.write(ctx, 6, "7"); err != nil {
			t.Fatal(err)
		}
		for _, claim := range []func(fence.Token) fence.Claim{exclusive, shared} {
			for token, want := range map[fence.Token]error{5: fence.ErrStale, 0: fence.ErrBadToken} {
				tx, err := d.beginTx(ctx)
				fixture.Must(t, err)
				if err := tx.open("stock", claim(token)); !errors.Is(err, want) {
					t.Errorf("token %d: %v", token, err)
				}
				for _, err := range []error{tx.open("stock", claim(7)), tx.exec(d.set, "9"), tx.commit()} {
					if !errors.Is(err, d.errEnded()) {
						t.Errorf("after token %d: got error %v, want %v", token, err, d.errEnded())
					}
				}
			}
		}
		if got, err := d.read(ctx, fence.Claim{Token: 6}); got != "7" || err != nil {
			t.Errorf("read returned %q, %v; want 7", got, err)
		}
	})
}

// TestSQLSerializationFailure: with a snapshot that is older than the gate's last
// change the database refuses, and the caller can tell that trying again helps.
func TestSQLSerializationFailure(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		for _, isolation := range []string{"REPEATABLE READ", "SERIALIZABLE"} {
			begin := func() transaction {
				tx, err := d.beginTx(ctx)
				fixture.Must(t, err)
				fixture.Must(t, tx.exec("SET TRANSACTION ISOLATION LEVEL "+isolation))
				return tx
			}
			d.exec(t, "DELETE FROM redlock_gate")
			for _, there := range []bool{false, true} { // the row
				tx := begin()
				fixture.Must(t, tx.exec("SELECT 1 FROM redlock_gate")) // against the rule, so that the snapshot is fixed
				fixture.Must(t, d.do(ctx, "stock", exclusive(5), noWork))
				if err := tx.open("stock", exclusive(6)); !hasCode(err, "40001") {
					t.Errorf("%v, row there: %v: %v", isolation, there, err)
				}
				if err := tx.rollback(); !errors.Is(err, d.errEnded()) {
					t.Error("not rolled back:", err)
				}
				tx = begin()
				if err := errors.Join(tx.open("stock", exclusive(6)), tx.open("other", shared(6)), tx.commit()); err != nil {
					t.Error(err)
				}
				if err := d.do(ctx, "stock", exclusive(5), noWork); !errors.Is(err, fence.ErrStale) {
					t.Errorf("got error %v, want fence.ErrStale", err)
				}
				d.exec(t, "UPDATE redlock_gate SET exclusive_token = 1")
			}
		}
	})
}

// TestSQLContextEnds: a wait for another's transaction ends with the context.
func TestSQLContextEnds(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		fixture.Must(t, d.do(bounded(t), "stock", exclusive(5), func(transaction) error {
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error, 1)
			go func() { done <- d.do(ctx, "stock", exclusive(6), noWork) }()
			d.awaitWaiter(t)
			cancel()
			if err := <-done; !errors.Is(err, context.Canceled) {
				t.Errorf("got error %v, want context.Canceled", err)
			}
			return nil
		}))
	})
}

// sqlStore is a Store of httpgate that survives a restart: a first transaction
// opens the gate for good, and a request is inside as long as a second one is open.
type sqlStore struct{ d database }

func (s sqlStore) Enter(ctx context.Context, resource string, c fence.Claim) (func(), error) {
	entered, leave, done := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	if err := s.d.do(ctx, resource, c, noWork); err != nil {
		return nil, err
	}
	go func() {
		done <- s.d.do(ctx, resource, c, func(transaction) error {
			close(entered)
			<-leave
			return nil
		})
	}()
	select {
	case <-entered:
		return func() { close(leave); <-done }, nil
	case err := <-done:
		return nil, err
	}
}

// TestHTTPGateOnSQL: the interface of a durable store can be filled, and the
// tokens survive the process.
func TestHTTPGateOnSQL(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		serve := func() *httptest.Server {
			g, err := httpgate.New(func(*http.Request) string { return "stock" }, &httpgate.Options{Store: sqlStore{d}})
			if err != nil {
				t.Fatal(err)
			}
			return httptest.NewServer(g.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				// The process may die here: what another transaction sees stays.
				var durable fence.Token
				claim, _ := httpgate.ClaimOf(r.Context())
				err := d.db.QueryRow("SELECT exclusive_token FROM redlock_gate").Scan(&durable)
				if err != nil || durable != claim.Token {
					t.Errorf("%v has entered, and the token that would survive is %d, %v", claim, durable, err)
				}
				_, _ = io.WriteString(w, "done")
			})))
		}
		status := func(server *httptest.Server, token fence.Token) int {
			resp, err := httpgate.Open(server.Client(), "stock", token).Get(server.URL)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			return resp.StatusCode
		}
		server := serve()
		if got := status(server, 6); got != http.StatusOK {
			t.Errorf("token 6 got status %d, want 200", got)
		}
		server.Close()
		server = serve() // as after a restart
		defer server.Close()
		if got := status(server, 5); got != http.StatusPreconditionFailed {
			t.Errorf("after the restart, token 5 got status %d, want 412", got)
		}
		if got := status(server, 6); got != http.StatusOK {
			t.Errorf("after the restart, token 6 got status %d, want 200", got)
		}
	})
}
