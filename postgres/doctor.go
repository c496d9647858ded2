package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/lockerr"
)

// notificationTimeout is how long the doctor waits for a notification.
const notificationTimeout = 3 * time.Second

func (s *store) Doctor(ctx context.Context) (findings []backend.Finding, err error) {
	s.listener.connectEarly(ctx) // two slow handshakes in sequence might exceed the timeout
	f, err := s.checkFitness(ctx)
	if err != nil {
		findings = []backend.Finding{s.diagnose(ctx, err)}
		if errors.Is(err, errNoSchema) || errors.Is(err, errEarlierRevision) { // a logical replica may have the tables without the functions
			findings = append(findings, s.checkSubscriptions(ctx))
		}
	} else {
		findings = []backend.Finding{
			okFinding("reachable", "PostgreSQL "+f.Version),
			okFinding("table", s.schema.expand("@.leases exists")),
			f.checkSchema(s.route.commands), s.checkRights(ctx, f.catalog),
			okFinding("role", "the server accepts writes"),
			f.checkPersistence(), f.checkFailover(), s.checkSubscriptions(ctx), s.checkSnapshots(ctx), s.checkNotifications(ctx),
		}
		if err = s.checkPause(ctx, s.ttl); err != nil {
			findings = append(findings, s.diagnose(ctx, err))
		}
	}
	for i := range findings {
		findings[i].Node = s.name
		findings[i].Text = strings.TrimSuffix(findings[i].Text, "; "+findings[i].Remedy)
	}
	return findings, err
}

func okFinding(check, text string) backend.Finding {
	return backend.Finding{Check: check, Severity: backend.SeverityOK, Text: text}
}

func warningFinding(check, text, remedy string) backend.Finding {
	return backend.Finding{Check: check, Severity: backend.SeverityWarning, Text: text, Remedy: remedy}
}

// diagnose turns an error from checkFitness or checkPause into a finding with a remedy.
func (s *store) diagnose(ctx context.Context, err error) backend.Finding {
	f := backend.Finding{Severity: backend.SeverityFailure, Text: err.Error(), Err: err}
	if remedy, ok := errors.AsType[*cmdline.Suggestion](err); ok {
		f.Remedy = remedy.AttachTo(&f)
	}
	switch pause, paused := errors.AsType[*driver.PausedError](err); {
	case errors.Is(err, errNoSchema):
		f.Check = "table"
	case paused:
		f.Check = "pause"
		f.Text = pause.Summary()
		f.Remedy = pause.Advice.After("wait; or, ").AttachTo(&f)
	case errors.Is(err, errEarlierRevision):
		f.Check = "schema"
	case errors.Is(err, errTooOld):
		f.Check = "schema"
		f.Remedy = "install a later version of Redlock"
	case errors.Is(err, errLacksFeature):
		f.Check = "version"
		f.Remedy = useRealPostgres
	case errors.Is(err, readOnlyRoleError{}):
		f.Check = "role"
		f.Remedy = "to acquire locks, connect as a role that may write"
	case errors.Is(err, logicalReplicaError{}):
		f.Check = "role"
		f.Remedy = "name the server that publishes the locks"
	case errors.Is(err, errReadOnly):
		f.Check = "role"
		f.Remedy = "name the primary in the URL, alone or with its standbys"
	case errors.Is(err, errSeparate):
		f.Check = "hosts"
		f.Remedy = nameOnePrimary
	case errors.Is(err, errPlainPassword):
		f.Check = "reachable"
		f.Remedy = encryptPassword
	case errors.Is(err, lockerr.ErrNotPermitted) && sqlState(err) == invalidAuthorization:
		f.Check = "permissions"
		f.Remedy = "check the user and its line in pg_hba.conf; if that demands a client certificate, set sslcert and sslkey " +
			"to one for this user, from a CA that the server trusts"
	case errors.Is(err, lockerr.ErrNotPermitted) && (sqlState(err) == invalidPassword || sqlState(err) == bouncerError):
		f.Check = "permissions"
		f.Remedy = "check the user and the password, which may come from the URL, PGPASSWORD or a password file"
	case errors.Is(err, lockerr.ErrNotPermitted):
		f.Check = "permissions"
		f.Remedy = cmp.Or(s.adviseGrants(ctx), "check that the user may connect to this database and read its system catalogs")
	case slices.ContainsFunc(failedAttempts(err), failedAttempt.gotAlert):
		f.Check = "reachable"
		f.Remedy = "the server has rejected TLS: check the client certificate, which may also come from PGSSLCERT, a service or " +
			defaultFile("postgresql.crt")
	case sqlState(err) == tooManyConnections:
		f.Check = "reachable"
		f.Remedy = "close unused connections, use a pooler, or raise the limit; raising max_connections needs a restart"
	case sqlState(err) == noSuchDatabase:
		f.Check = "reachable"
		f.Remedy = "check the name of the database"
	case sqlState(err) != "":
		f.Check = "reachable"
		f.Remedy = "look for the cause in the log of the server or its pooler"
	default:
		f.Check = "reachable"
		f.Remedy = "check the URL and the TLS settings, and that the server is running"
	}
	return f
}

func (f facts) checkSchema(commands cmdline.Writer) backend.Finding {
	c := f.catalog
	install := commands.Init()
	if !c.mayInstall() {
		install = install.After(asInstaller)
	}
	if f.LacksIndex {
		install = install.After("locks may stay held, but their requests wait while an index is built; ")
	} else {
		install = install.After("locks may stay in use; ")
	}
	needsInit := func(text string) backend.Finding {
		warning := warningFinding("schema", text, "")
		warning.Remedy = install.AttachTo(&warning)
		return warning
	}
	text := fmt.Sprintf("revision %d", c.revision())
	switch altered := c.altered(); {
	case len(altered) > 0:
		return needsInit("functions differ from " + text + ", so a lock could have two holders: " + strings.Join(altered, ", "))
	case c.revision() > revision:
		text = fmt.Sprintf("%s is later than this client's %d, so its functions were not compared", text, revision)
		return backend.Finding{Check: "schema", Severity: backend.SeverityHint, Text: text}
	case f.LacksIndex:
		return needsInit("the index leases_by_place is missing or invalid, so requests read the whole table")
	}
	return okFinding("schema", text)
}

func (s *store) checkRights(ctx context.Context, c catalog) backend.Finding {
	if denied := c.denied(); len(denied) > 0 {
		return warningFinding("permissions", "locks work, but the user lacks EXECUTE on "+strings.Join(denied, ", "), s.adviseGrants(ctx))
	}
	return okFinding("permissions", "the user may read and write the tables, and execute the functions")
}

func (f facts) checkPersistence() backend.Finding {
	if f.neon {
		return okFinding("persistence", "fsync is off, as always on Neon, where commits wait for the service's own storage")
	}
	if !f.Fsync {
		return warningFinding("persistence", "fsync is off: a power cut may lose leases that are still in use",
			"turn fsync on in the server's configuration or command line, which makes commits slower in all its databases")
	}
	return okFinding("persistence", "fsync is on; synchronous_commit is "+f.Commit+", and changes to leases always wait for the disk")
}

func (f facts) checkFailover() backend.Finding {
	if f.HidesHistory {
		return backend.Finding{Check: "failover", Severity: backend.SeverityHint, Text: "a restart cannot be told from a failover, so new locks pause after both",
			Remedy: "let the user call pg_control_system, pg_current_wal_lsn and pg_walfile_name, if the server allows that"}
	}
	return okFinding("failover", "new locks pause after a failover, but not after an ordinary restart")
}

// notifyQueueFullSQL has the limit from which the SQL function wake sends no notifications.
const notifyQueueFullSQL = "SELECT to_json(pg_notification_queue_usage() >= 0.9)"

func (s *store) checkNotifications(ctx context.Context) backend.Finding {
	var full bool
	if err := s.queryJSON(ctx, notifyQueueFullSQL, &full); err == nil && full {
		return warningFinding("notifications", "the server's NOTIFY queue is at least 90% full, so waiters poll",
			"the server's log names a session that has run LISTEN and stays in a transaction; end it if that transaction may be rolled back")
	}
	err := s.listener.check(ctx, notificationTimeout)
	if err == nil {
		return okFinding("notifications", "notifications arrive")
	}
	f := warningFinding("notifications", fmt.Sprintf("no notifications arrive, so waiters poll: %v", classify(err)),
		"for a faster hand-over, set the URL parameter listen to a direct URL of the same database")
	if errors.Is(err, errListenLessVerified) {
		f.Remedy = verifyListen
	}
	if errors.Is(err, errPlainPassword) {
		f.Remedy = encryptPassword
	}
	if !s.listener.separateDirect { // the user has not configured a connection for notifications
		f.Severity = backend.SeverityHint
	}
	return f
}
