package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/internal/driver"
)

const (
	// beginSQL opens each transaction, and relies on none of the server's defaults. Warnings must reach us,
	// because only a warning reports that the wait for a standby was cancelled.
	beginSQL = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL client_min_messages = warning; "
	// nextTransactionSQL separates two transactions in one request. Without its BEGIN the server would log a
	// warning.
	nextTransactionSQL = "BEGIN; COMMIT; "
	// shortTimeoutSQL makes the server cancel a lock wait before package driver abandons the request, so
	// that the connection remains usable. It does not interrupt a wait for the disk or a standby.
	shortTimeoutSQL = "SET LOCAL statement_timeout = 500; "
	// defaultTimeoutSQL undoes shortTimeoutSQL, for work that may be slow and would otherwise never get done.
	defaultTimeoutSQL = "SET LOCAL statement_timeout TO DEFAULT; "
	// indexScansSQL forces index scans, with the same planner settings as the SQL function enter.
	indexScansSQL = "SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; SET LOCAL jit = off; "
	// syncCommitSQL makes the commit wait for the disk and the standby. It returns no row.
	syncCommitSQL = "SELECT 1 WHERE CASE WHEN current_setting('synchronous_commit') IN ('off', 'local') " +
		"THEN set_config('synchronous_commit', 'on', true) IS NULL END; "
)

// database runs statements in which an @ stands for the schema.
type database struct {
	route  route
	schema schema
	// opening starts each transaction. It is beginSQL, followed by the guard that the driver of a *sql.DB may
	// need.
	opening string
	// singles is a semaphore that limits the unbatched requests in flight, so that connections remain free
	// for batches.
	singles chan struct{}
	// slowSingles replaces singles for the requests that do without the spare, so that their wait for the caller's pool
	// holds up no others.
	slowSingles chan struct{}
}

// queryJSON runs sql as one transaction. Unless answer is nil, it decodes the JSON in the first row into
// answer, and returns errEnded if that value is NULL or there is no row.
func (d database) queryJSON(ctx context.Context, sql string, answer any) error {
	rows, err := d.runSingle(ctx, kindQuery, sql)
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

// runSingle runs sql as one transaction, outside any batch.
func (d database) runSingle(ctx context.Context, k requestKind, sql string) ([][]byte, error) {
	leaveQueue := driver.Queued(ctx)
	select {
	case d.singles <- struct{}{}:
		leaveQueue()
		defer func() { <-d.singles }()
	case <-ctx.Done():
		leaveQueue()
		return nil, classify(unsent{ctx.Err()})
	}
	return d.route.request(ctx, k, d.opening+d.schema.expand(sql))
}

// call returns a statement that calls one of the schema's functions. Strings are hex-encoded, so nothing
// needs escaping. The other arguments must be durations, numbers or booleans.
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

// interval is a duration that is formatted as a PostgreSQL interval.
type interval time.Duration

func (i interval) String() string { return fmt.Sprintf("%.6f s", time.Duration(i).Seconds()) }

func (i interval) MarshalText() ([]byte, error) { return []byte(i.String()), nil }
