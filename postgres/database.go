package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

const (
	// begin opens each transaction, and counts on none of the server's defaults. Only a warning tells
	// that the wait for a standby was cancelled.
	begin = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL client_min_messages = warning; "
	// nextTransaction stands between two in one request. Without its BEGIN the server would log a warning.
	nextTransaction = "BEGIN; COMMIT; "
	// briefly ends a wait for a lock before the driver gives the request up, so the connection stays.
	// It does not end the wait for the disk or a standby.
	briefly = "SET LOCAL statement_timeout = 500; "
	// atLeisure undoes briefly, for work that may be slow and would then never get done.
	atLeisure = "SET LOCAL statement_timeout TO DEFAULT; "
	// durably has the commit wait for the disk and the standby. It returns no row.
	durably = "SELECT 1 WHERE CASE WHEN current_setting('synchronous_commit') IN ('off', 'local') " +
		"THEN set_config('synchronous_commit', 'on', true) IS NULL END; "
)

// database runs statements in which an @ stands for the schema.
type database struct {
	route  route
	schema schema
	// opening is begin, and what the driver of a *sql.DB needs after it.
	opening string
	// singles holds one for each request under way that is not a batch. They leave room for those.
	singles chan struct{}
}

// ask runs sql as one transaction. It decodes the JSON that the first statement returns into
// answer, unless that is nil. A null is errEnded.
func (d database) ask(ctx context.Context, sql string, answer any) error {
	rows, err := d.single(ctx, inquiry, sql)
	if err != nil || answer == nil {
		return err
	}
	return decode(first(rows), answer)
}

func decode(value []byte, answer any) error {
	if value == nil {
		return errEnded
	}
	return json.Unmarshal(value, answer)
}

// single runs sql as one transaction.
func (d database) single(ctx context.Context, k kind, sql string) ([][]byte, error) {
	select {
	case d.singles <- struct{}{}:
		defer func() { <-d.singles }()
	case <-ctx.Done():
		return nil, classify(unsent{ctx.Err()})
	}
	return d.route.request(ctx, k, d.opening+d.schema.expand(sql))
}

// call returns the statement that calls a function of the schema. Strings go in hexadecimal, so
// nothing needs quoting. The other arguments are durations, numbers and booleans.
func call(function string, args ...any) string { return "SELECT " + invocation(function, args...) }

func invocation(function string, args ...any) string {
	literals := make([]string, len(args))
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			literals[i] = fmt.Sprintf(`E'\\x%x'`, arg)
		case time.Duration:
			literals[i] = "'" + interval(arg).String() + "'"
		default:
			literals[i] = fmt.Sprint(arg)
		}
	}
	return "@." + function + "(" + strings.Join(literals, ", ") + ")"
}

// interval is a duration as the server reads it.
type interval time.Duration

func (i interval) String() string { return fmt.Sprintf("%.6f s", time.Duration(i).Seconds()) }

func (i interval) MarshalText() ([]byte, error) { return []byte(i.String()), nil }
