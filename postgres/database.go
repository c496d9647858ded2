package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

// database runs statements in which an @ stands for the schema.
type database struct {
	pool   *pgxpool.Pool
	schema schema
	// life ends all requests, because a pool that is closed waits for them.
	life context.Context
}

// ask runs sql as one transaction. It decodes the JSON that the first statement returns into
// answer, unless that is nil. A null is errEnded.
func (d database) ask(ctx context.Context, sql string, answer any) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.life, cancel)()
	conn, err := d.pool.Acquire(ctx)
	if err != nil {
		return classify(err)
	}
	defer conn.Release()
	value, err := exchange(ctx, conn.Conn(), "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; "+d.schema.expand(sql))
	switch err = classify(err); {
	case errors.Is(err, errReadOnly):
		hangUp(conn.Conn()) // the next connection may reach a new primary
		return err
	case err != nil || answer == nil:
		return err
	case value == nil:
		return errEnded
	}
	return json.Unmarshal(value, answer)
}

// call returns the statement that calls a function of the schema. Strings go in hexadecimal, so
// nothing needs quoting. The other arguments are durations, numbers and booleans.
func call(function string, args ...any) string {
	literals := make([]string, len(args))
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			literals[i] = fmt.Sprintf(`E'\\x%x'`, arg)
		case time.Duration:
			literals[i] = fmt.Sprintf("'%.6f s'", arg.Seconds())
		default:
			literals[i] = fmt.Sprint(arg)
		}
	}
	return "SELECT @." + function + "(" + strings.Join(literals, ", ") + ")"
}
