package postgres

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/lockerr"
)

// These remedies end an error's text, after a semicolon. Doctor moves them from there into Finding.Remedy.
const (
	useRealPostgres = "use PostgreSQL 15 or later"
	// nameOnePrimary insists on the same primary, because clients that chose different ones would each hold the lock.
	nameOnePrimary = "name only one primary and its standbys, the same for all clients"
	verifyListen   = "give the URL in listen the same sslmode, channel_binding and require_auth, or its own user and password"
	// encryptPassword puts the safe remedy first.
	encryptPassword = "turn TLS on at the server or pooler, or use scram-sha-256; if you trust the network, add require_auth=password or sslmode=disable to the URL"
)

var (
	errEnded        = fmt.Errorf("%w: its row has expired, or was broken or deleted", lockerr.ErrLost)
	errNoSchema     = fmt.Errorf("%w: the database lacks the tables or functions of this namespace", lockerr.ErrUnfit)
	errTooOld       = fmt.Errorf("%w: the schema has a later revision, which does not support this version of Redlock", lockerr.ErrUnfit)
	errLacksFeature = fmt.Errorf("%w: the server lacks a feature of PostgreSQL that Redlock needs", lockerr.ErrUnfit)
	errReadOnly     = &backend.UnfitError{Reason: backend.UnfitReplica, Text: "the server is a standby, or read-only"}
)

// withInitAdvice suggests init if err is an errNoSchema, and otherwise returns err. The advice has a condition because a
// mistyped database or namespace looks new, and its locks would exclude no other client.
func withInitAdvice(err error, commands cmdline.Writer) error {
	if !errors.Is(err, errNoSchema) {
		return err
	}
	const ifUnused = "if the database and the namespace are right, and no client uses these locks elsewhere, "
	return fmt.Errorf("%w; %w", err, commands.Init().After(ifUnused))
}

// readOnlyRoleError is errReadOnly on a primary, for a role whose own settings make it read-only.
type readOnlyRoleError struct{}

func (readOnlyRoleError) Error() string {
	return lockerr.ErrUnfit.Error() + ": the role is read-only, because it has default_transaction_read_only set"
}

func (readOnlyRoleError) Unwrap() error { return errReadOnly }

// ReadOnlyRole tells redlock monitor that other roles may be able to lock.
func (readOnlyRoleError) ReadOnlyRole() {}

// logicalReplica is the message with which the SQL function check_independent refuses such a server.
const logicalReplica = "the server is a logical replica of these locks"

// logicalReplicaError is errReadOnly on a server that accepts writes, but subscribes to the tables of another.
type logicalReplicaError struct{}

func (logicalReplicaError) Error() string { return lockerr.ErrUnfit.Error() + ": " + logicalReplica }

func (logicalReplicaError) Unwrap() error { return errReadOnly }

// serverError is an error from the server, as pgx or lib/pq returns it.
type serverError interface {
	error
	SQLState() string
}

// These are the SQLSTATE codes that affect how connections and requests are handled.
const (
	insufficientPrivilege = "42501"
	invalidAuthorization  = "28000"
	invalidPassword       = "28P01"
	noSuchDatabase        = "3D000"
	tooManyConnections    = "53300"
	queryCanceled         = "57014"
	raisedException       = "P0001"
	bouncerError          = "08P01" // PgBouncer uses this code for all of its errors
)

// PgBouncer's permanent errors can only be recognised by their text. The last line of each pattern has the errors of
// the server's own login, which PgBouncer repeats without their code. "bouncer config error" is not among them,
// because it also reports a connection that broke during auth_query.
var (
	bouncerDenies = regexp.MustCompile(`auth(entication)? failed|no such user|SSL required|login rejected|no authentication method|` +
		`empty password|(username|password) too long|: not allowed|server login failed:|` +
		`role ".*" (does not exist|is not permitted to log in)|pg_hba\.conf|permission denied for database`)
	bouncerRefuses = regexp.MustCompile(`no such database|unsupported (options )?startup parameter|` +
		`database ".*" does not exist`)
)

// bouncerRefusesConnection matches PgBouncer's errors for a connection that is not secured as it demands.
var bouncerRefusesConnection = regexp.MustCompile(`SSL required|login rejected|no authentication method`)

// sqlState returns the code of the server's error that err comes down to, or an empty string if there is none.
func sqlState(err error) string {
	serverErr, _ := decisiveError(err)
	if serverErr == nil {
		return ""
	}
	return serverErr.SQLState()
}

// classify maps a permanent error to the matching error of package backend. It wraps any other error in
// an outage, which may be retried.
func classify(err error) error {
	if err == nil {
		return nil
	}
	if refusal := plainPasswordRefusal(err); refusal != nil {
		return refusal
	}
	serverErr, cause := decisiveError(err)
	if serverErr == nil {
		return outage{err}
	}
	denied := &backend.UnfitError{Reason: backend.UnfitPermission, Err: cause}
	unfit := fmt.Errorf("%w: %w", lockerr.ErrUnfit, cause)
	switch serverErr.SQLState() {
	case "3F000", "42P01", "42883": // no such schema, table, function
		if strings.Contains(serverErr.Error(), schemaPrefix) {
			return errNoSchema
		}
		fallthrough // a built-in object is missing, which Init cannot create
	case "0A000", "42601": // feature not supported, syntax error
		return fmt.Errorf("%w: %w; %s", errLacksFeature, serverErr, useRealPostgres)
	case noSuchDatabase, "42703", "42704": // no such database, column, setting; or the schema refuses this client
		return unfit
	case "25006":
		if strings.Contains(serverErr.Error(), logicalReplica) {
			return logicalReplicaError{}
		}
		return errReadOnly
	case invalidAuthorization, invalidPassword, insufficientPrivilege: // user, password, rights
		return denied
	case bouncerError:
		if bouncerDenies.MatchString(serverErr.Error()) {
			return denied
		}
		if bouncerRefuses.MatchString(serverErr.Error()) {
			return unfit
		}
	case "22023", "55P02": // a parameter has an invalid value, or cannot be set
		if errors.As(err, new(*pgconn.ConnectError)) {
			return unfit
		}
	}
	return outage{err}
}

// classifyOnce is like classify, but returns an error unchanged if it already matches ErrUnfit.
func classifyOnce(err error) error {
	if errors.Is(err, lockerr.ErrUnfit) {
		return err
	}
	return classify(err)
}
