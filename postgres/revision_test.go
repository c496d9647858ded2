//go:build linux

package postgres

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/await"
)

// install runs schema.sql as it was released: revision 0 in 62b49af, 1 in e1fbaa2, 2 in fcf2b8a, 3 in 46203c6e and 4 in 0e24b801.
func (s setup) install(former int) {
	sql, err := os.ReadFile(fmt.Sprintf("testdata/revision%d.sql", former))
	s.must(err)
	s.sql(string(sql))
}

// formerSetup returns a setup with an earlier revision that grants locks.
func formerSetup(t *testing.T, former int) setup {
	s := blankSetup(t)
	s.install(former)
	if former >= 4 {
		s.sql(endPauseSQL)
	}
	return s
}

func onFormerRevisions(t *testing.T, test func(s setup, former int)) {
	for former := range revision {
		t.Run(fmt.Sprint("revision ", former), func(t *testing.T) { test(formerSetup(t, former), former) })
	}
}

// oldClient calls a function as the clients of earlier revisions do, and reports whether it returned a token or true.
func (s setup) oldClient(invocation string) bool {
	s.Helper()
	return s.sql("SELECT WHERE "+invocation+"::text ~ '^true|^{.token'") == 1
}

const (
	oldAcquire = "@.acquire('job', 'old', '10 min', 'ann', false, true, false)"
	oldRenew   = "@.renew('job', 'old', '10 min')"
)

// holdAndPinAsOldClient acquires "job" with oldAcquire, and returns an open transaction that has pinned the lease.
func (s setup) holdAndPinAsOldClient() pgx.Tx {
	if !s.oldClient(oldAcquire) {
		s.Fatal("the old client got no lease")
	}
	tx := s.begin()
	s.exec(tx.Conn(), "SELECT @.pin(name, token) FROM @.leases")
	return tx
}

// newUser returns a user who may lock, and owns nothing.
func (s setup) newUser() string {
	role := "u" + strings.ToLower(rand.Text())
	s.sql(strings.ReplaceAll(`CREATE USER ROLE_NAME; GRANT USAGE ON SCHEMA @ TO ROLE_NAME;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA @ TO ROLE_NAME;
		GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA @ TO ROLE_NAME`, "ROLE_NAME", role))
	return role
}

func (s setup) initialize() {
	s.Helper()
	_, err := s.open().Init(s.Context(), atOnce)
	s.must(err)
}

func (s setup) wantRevision(want int) {
	s.Helper()
	if s.sql(fmt.Sprintf("SELECT WHERE coalesce(@.facts()->>'revision', '0') = '%d'", want)) != 1 {
		s.Fatalf("the revision is not %d", want)
	}
}

// Faults: F112.
func TestInitUpgradesUnderHoldersWaitersAndTransactions(t *testing.T) {
	onFormerRevisions(t, upgradeWhileInUse)
}

func upgradeWhileInUse(s setup, former int) {
	t := s.T
	// Without the PUBLIC grant, the other user would lose access to any function that the upgrade dropped
	// and recreated, and would have none to a function that it added.
	owner := s.newUser()
	s.sql(strings.ReplaceAll(`REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA @ FROM PUBLIC; GRANT CREATE ON SCHEMA @ TO OWNER_NAME;
		ALTER FUNCTION @.enter OWNER TO OWNER_NAME`, "OWNER_NAME", owner))
	migrator := s.newUser()
	s.sql("ALTER USER " + migrator + " SUPERUSER; ALTER DEFAULT PRIVILEGES FOR USER " + migrator + " REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
	user := s.as(s.newUser())
	s.sql("CREATE TABLE @.before AS SELECT oid, proacl, proowner FROM pg_proc WHERE pronamespace = '@'::regnamespace")
	tx := user.holdAndPinAsOldClient()
	const oldWaiter = "@.acquire('job', 'waiter', '10 min', '', false, true, %v)"
	user.oldClient(fmt.Sprintf(oldWaiter, false))

	var inits sync.WaitGroup
	for range 3 {
		lk := s.as(migrator).open()
		inits.Go(func() {
			if _, err := lk.Init(t.Context(), nil); err != nil {
				t.Error(err)
			}
		})
	}
	inits.Wait()
	s.wantRevision(revision)
	if !user.oldClient(oldRenew) {
		t.Error("the holder cannot renew its lease after the upgrade")
	}
	s.must(tx.Commit(t.Context()))
	user.refused(redlock.ErrHeld)
	user.sql("SELECT @.release('job', 'old', false)")
	if !user.oldClient(fmt.Sprintf(oldWaiter, true)) {
		t.Error("the waiter has not got the lock after the upgrade")
	}
	user.finds("schema", backend.SeverityOK)
	if s.sql("TABLE @.before EXCEPT SELECT oid, proacl, proowner FROM pg_proc") != 0 {
		t.Error("the upgrade changed a function's OID, privileges or owner, want them preserved")
	}
	if s.sql("SELECT FROM pg_proc WHERE oid = '@.timeline_slot'::regproc AND proowner = '"+owner+"'::regrole") != 1 {
		t.Error("an added function has another owner than the earlier ones")
	}
}

func TestPrintedSQLIsACompleteUpgrade(t *testing.T) {
	onFormerRevisions(t, func(s setup, _ int) {
		s.holdAndPinAsOldClient()
		sql, err := Schema(s.options.Namespace)
		s.must(err)
		if s.sql("SET lock_timeout = '7s';\n"+sql+"SELECT WHERE current_setting('lock_timeout') = '7s'") != 1 {
			s.Error("the upgrade changed lock_timeout, want it restored to 7s")
		}
		s.finds("schema", backend.SeverityOK)
		s.refused(redlock.ErrHeld)
	})
}

// wantRefusedUntilInit checks that nothing but reading works for s, and that every error names the remedy.
func (s setup) wantRefusedUntilInit() {
	s.Helper()
	lk := s.open()
	_, err := lk.TryAcquire(s.Context(), "free", nil)
	for _, err := range []error{err, lk.Ping(s.Context()), lk.Nodes(s.Context())[0].Err} {
		if s.want(err, redlock.ErrUnfit); !strings.Contains(err.Error(), "earlier revision") || !strings.Contains(err.Error(), "run: redlock init") {
			s.Errorf("got %v, want it to name the earlier revision and redlock init", err)
		}
	}
	s.finds("schema", backend.SeverityFailure)
	_, err = lk.List(s.Context(), "*")
	s.must(err)
}

func TestAClientUpgradesAnEarlierRevisionOrRefusesIt(t *testing.T) {
	onFormerRevisions(t, func(s setup, former int) {
		s.holdAndPinAsOldClient()
		user := s.as(s.newUser())
		user.wantRefusedUntilInit()
		_, err := user.open().Init(s.Context(), nil)
		s.want(err, errEarlierRevision)
		if st, err := user.open().Inspect(s.Context(), "job"); err != nil || st.Owner != "ann" {
			s.Errorf("Inspect = %+v, %v; want ann's lease", st, err)
		}
		if former < indexedRevision {
			s.wantRefusedUntilInit()
			s.wantRevision(former)
			return
		}
		lk := s.impatient().open()
		s.atOnce(50, func(i int) error {
			if i%2 == 0 {
				return lk.Ping(s.Context())
			}
			_, err := lk.TryAcquire(s.Context(), fmt.Sprint(i), nil)
			return err
		})
		s.wantRevision(revision)
		user.refused(redlock.ErrHeld)
	})
}

func TestUpgradeOfABusyTableGivesWayAndFails(t *testing.T) {
	s := formerSetup(t, 1)
	s.oldClient(oldAcquire)
	tx := s.uncommitted("LOCK TABLE @.leases IN ROW EXCLUSIVE MODE")
	st, _ := s.store()
	done := make(chan error, 1)
	go func() { done <- st.Init(t.Context())[0].Err }()
	await.True(t, testTimeout, "Init has given up", func() bool {
		if !s.oldClient(oldRenew) {
			t.Fatal("the holder has lost its lease")
		}
		return len(done) > 0
	})
	if err := <-done; !strings.Contains(fmt.Sprint(err), "try again") {
		t.Errorf("Init = %v, want advice to try again", err)
	}
	s.wantRevision(1)
	s.must(tx.Commit(t.Context()))
	s.initialize()
	s.wantRevision(revision)
}

func TestInitWarnsAUserWhoMayNotRepair(t *testing.T) {
	s := newSetup(t)
	s.sql("DROP INDEX @.leases_by_place")
	st, _ := s.as(s.newUser()).store()
	logOfInit := func() string {
		var log strings.Builder
		st.logger = slog.New(slog.NewTextHandler(&log, nil))
		s.must(st.Init(t.Context())[0].Err)
		return log.String()
	}
	if log := logOfInit(); !strings.Contains(log, "WARN") || !strings.Contains(log, "not repaired") {
		t.Errorf("log before the repair = %q, want a warning that the schema was not repaired", log)
	}
	s.initialize()
	if log := logOfInit(); log != "" {
		t.Errorf("log after the repair = %q, want it empty", log)
	}
}

func TestUnusableIndexIsReportedAndRepaired(t *testing.T) {
	s := newSetup(t)
	s.take(s.open())
	for _, damage := range []string{
		"DROP INDEX @.leases_by_place",
		"UPDATE pg_index SET indisvalid = false WHERE indexrelid = '@.leases_by_place'::regclass",
	} {
		s.sql(damage)
		s.refused(redlock.ErrHeld)
		s.finds("schema", backend.SeverityWarning)
		s.initialize()
		s.finds("schema", backend.SeverityOK)
	}
}

func TestOpenMigrationBlocksNoLockIfTheIndexWasBuiltFirst(t *testing.T) {
	s := formerSetup(t, 0)
	s.sql(regexp.MustCompile("CREATE INDEX CONCURRENTLY.*").FindString(schemaSQL))
	sql, err := Schema(s.options.Namespace)
	s.must(err)
	s.must(pgx.BeginFunc(t.Context(), s.pool(), func(tx pgx.Tx) error {
		_, err := tx.Exec(t.Context(), sql)
		if !s.oldClient(oldAcquire) || !s.oldClient(oldRenew) {
			t.Error("an old client gets no lock during the migration")
		}
		return err
	}))
	s.wantRevision(revision)
}

func TestAForbiddenUpgradeIsReported(t *testing.T) {
	s := formerSetup(t, revision-1)
	s.sql(`CREATE FUNCTION @.forbid() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no DDL'; END $$;
		CREATE EVENT TRIGGER forbid ON ddl_command_start EXECUTE FUNCTION @.forbid()`)
	defer s.sql("DROP EVENT TRIGGER forbid")
	s.wantRefusedUntilInit()
}

// Faults: F112.
func TestAlteredFunctionIsReportedAndRepaired(t *testing.T) {
	s := newSetup(t)
	user := s.as(s.newUser())
	s.sql("CREATE OR REPLACE FUNCTION @.enter(_name bytea) RETURNS timestamptz LANGUAGE sql AS 'SELECT now()'")
	user.initialize()
	user.finds("schema", backend.SeverityWarning)
	s.initialize()
	user.finds("schema", backend.SeverityOK)

	s.sql("CREATE OR REPLACE FUNCTION @.facts() RETURNS json LANGUAGE sql AS 'SELECT to_json(1 / 0)'")
	s.initialize()
	user.finds("schema", backend.SeverityOK)
}

func TestDoctorIgnoresCommentsAndLineEndingsInFunctions(t *testing.T) {
	s := blankSetup(t)
	s.options.Namespace = "a--" + s.options.Namespace
	s.sql(strings.ReplaceAll(comment.ReplaceAllString(schemaSQL, ""), "\n", "\r\n"))
	s.sql(endPauseSQL)
	s.finds("schema", backend.SeverityOK)
}

// laterSQL is schema.sql with the next revision number, to simulate a future version.
var laterSQL = strings.Replace(schemaSQL, fmt.Sprintf("'revision', %d,", revision), fmt.Sprintf("'revision', %d,", revision+1), 1)

func TestLaterRevisionIsPreservedAndMayRejectThisClient(t *testing.T) {
	s := blankSetup(t)
	s.sql(laterSQL)
	s.initialize()
	s.sql(schemaSQL)
	s.wantRevision(revision + 1)
	s.finds("schema", backend.SeverityHint)
	s.cycle(0)

	const refuse = "LANGUAGE plpgsql AS $$ BEGIN RAISE 'too old' USING ERRCODE = '42704'; /* 'revision', 99 */ END $$"
	s.sql("CREATE OR REPLACE FUNCTION @.enter(_name bytea) RETURNS timestamptz " + refuse)
	_, err := s.open().Acquire(t.Context(), "job", nil)
	if s.want(err, redlock.ErrUnfit); !strings.Contains(err.Error(), "too old") {
		t.Errorf("got %v, want an error that includes the schema's message %q", err, "too old")
	}
	for _, change := range []string{"DROP TABLE @.counters", "CREATE OR REPLACE FUNCTION @.facts() RETURNS json " + refuse} {
		s.sql(change)
		s.finds("schema", backend.SeverityFailure)
		_, err = s.open().Init(t.Context(), nil)
		s.want(err, errTooOld)
	}
}

func TestConcurrentInstallationDoesNotDowngradeTheSchema(t *testing.T) {
	s := formerSetup(t, 0)
	expand, pool := schemaOf(s.options.Namespace).expand, s.pool()
	waited := make(chan error, 1)
	s.must(pgx.BeginFunc(t.Context(), pool, func(tx pgx.Tx) error {
		_, err := tx.Exec(t.Context(), expand(laterSQL))
		go func() {
			_, err := pool.Exec(t.Context(), expand(schemaSQL)) // in repeatable read
			waited <- err
		}()
		s.await("SELECT FROM pg_locks WHERE locktype = 'advisory' AND NOT granted")
		return err
	}))
	s.must(<-waited)
	s.wantRevision(revision + 1)
}

func TestInitUsesASchemaThatAnAdministratorCreated(t *testing.T) {
	s, role := blankSetup(t), "u"+strings.ToLower(rand.Text())
	s.sql("CREATE USER " + role)
	if _, err := s.as(role).open().Init(t.Context(), nil); !strings.Contains(fmt.Sprint(err), "run: CREATE SCHEMA") {
		t.Errorf("Init without the CREATE privilege = %v, want advice to ask an administrator", err)
	}
	s.sql("CREATE SCHEMA @; GRANT USAGE, CREATE ON SCHEMA @ TO " + role)
	s.as(role).initialize()
	s.as(role).cycle(0)
}

// Faults: F113.
func TestDoctorReportsAMissingExecutePrivilege(t *testing.T) {
	s := newSetup(t)
	role := s.newUser()
	s.sql("REVOKE EXECUTE ON FUNCTION @.break FROM PUBLIC, " + role)
	s.as(role).initialize()
	s.as(role).finds("permissions", backend.SeverityWarning)
	s.sql("REVOKE EXECUTE ON FUNCTION @.wake FROM PUBLIC, " + role)
	s.as(role).finds("permissions", backend.SeverityFailure)
}

// The test uses a plain connection, to simulate older clients that do not set client_min_messages.
//
// Faults: F109.
func TestCancelledStandbyWaitWarnsDespiteClientMinMessages(t *testing.T) {
	s := newSetup(t).on(server.Copy)
	s.sql("ALTER SYSTEM SET synchronous_standby_names = 'absent'")
	s.sql("SELECT pg_reload_conf()")
	config, err := pgx.ParseConfig(s.url + "?client_min_messages=error&application_name=bare")
	s.must(err)
	var warned, cancelled atomic.Bool
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { warned.Store(n.Routine == "SyncRepWaitForLSN") }
	conn, err := pgx.ConnectConfig(t.Context(), config)
	s.must(err)
	defer conn.Close(t.Context())
	acquire := schemaOf(s.options.Namespace).expand("SELECT @.acquire('job', 'id', '1 h', '', false, false, false); SELECT @.sweep()")
	var asking sync.WaitGroup
	asking.Go(func() {
		for err == nil && !cancelled.Load() { // the server reloads its configuration asynchronously
			_, err = conn.Exec(t.Context(), acquire)
		}
	})
	const waiting = " FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name = 'bare'"
	s.await("SELECT" + waiting)
	cancelled.Store(true)
	s.sql("SELECT pg_cancel_backend(pid)" + waiting)
	asking.Wait()
	if err != nil || !warned.Load() {
		t.Errorf("error = %v, warned = %v; want nil, true", err, warned.Load())
	}
}
