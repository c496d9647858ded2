package postgres

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock/backend"
)

var (
	errEnded    = fmt.Errorf("%w: its row has expired, or was broken or deleted", backend.ErrLost)
	errNoSchema = fmt.Errorf("%w: the database lacks the tables or functions of this namespace; run: redlock init (it needs CREATE on the database; --print-sql gives the SQL for its owner)", backend.ErrUnfit)
	errReadOnly = &backend.UnfitError{Reason: backend.UnfitReplica, Text: "the server is a standby, or read-only"}
)

// classify makes final what no repetition mends. The rest is an outage.
func classify(err error) error {
	if err == nil {
		return nil
	}
	said, is := errors.AsType[*pgconn.PgError](err)
	if !is {
		return outage{err}
	}
	denied := &backend.UnfitError{Reason: backend.UnfitPermission, Err: said}
	switch said.Code {
	case "3F000", "42P01", "42883": // no such schema, table, function
		return errNoSchema
	case "3D000", "42703", "42704": // no such database, column, setting
		return fmt.Errorf("%w: %w", backend.ErrUnfit, said)
	case "25006":
		return errReadOnly
	case "28000", "28P01", "42501": // user, password, rights
		return denied
	case "08P01": // PgBouncer has one code for everything
		if strings.Contains(said.Message, "authentication failed") {
			return denied
		}
	}
	return outage{err}
}

// outage has a text of one line. pgx writes a line for each address that it has tried.
type outage struct{ error }

func (o outage) Error() string { return strings.Join(strings.Fields(o.error.Error()), " ") }
func (o outage) Unwrap() error { return o.error }
