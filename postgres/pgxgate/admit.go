package pgxgate

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock/fence"
)

// limitSQL makes the server end a frozen holder. The settings last only for the transaction, so they leave nothing behind
// in a pool or in PgBouncer.
const limitSQL = `SELECT set_config(name, '30s', true)
FROM (VALUES ('idle_in_transaction_session_timeout'), ('tcp_user_timeout')) AS limits (name)
WHERE current_setting(name, true) = '0'`

// openSQL records a claim in the row of the resource $1, and returns the row's tokens. The claim's token is $2 if it is
// exclusive and $3 if it is shared, and the other parameter is 0.
//
// A claim that is already stale gets the tokens without locking the row, so that a late holder cannot delay the current
// one. A claim can also become stale while it waits for the row. The returned tokens show that too, and the caller then
// rolls the change back.
const openSQL = `WITH stale AS (
	SELECT exclusive_token, shared_token FROM redlock_gate
	WHERE resource = $1::text AND CASE WHEN $2::bigint > 0
		THEN exclusive_token > $2 OR shared_token >= $2
		ELSE exclusive_token >= $3::bigint END
), raised AS (
	INSERT INTO redlock_gate AS gate (resource, exclusive_token, shared_token, opened)
	SELECT $1, $2, $3, 1 WHERE NOT EXISTS (TABLE stale)
	ON CONFLICT (resource) DO UPDATE SET
		exclusive_token = greatest(gate.exclusive_token, $2),
		shared_token = greatest(gate.shared_token, $3),
		opened = gate.opened + 1
	RETURNING exclusive_token, shared_token
)
TABLE stale UNION ALL TABLE raised`

// admit opens the gate and then executes further statements, all in one round trip. After an error, the caller must roll
// tx back.
//
// It uses pgconn's unnamed statements. pgx's own batches follow the connection's query mode, which by default prepares
// statements. That takes another round trip, and fails behind a pooler that does not track them.
func admit(ctx context.Context, tx pgx.Tx, resource string, c fence.Claim, then ...string) error {
	if err := checkRunning(ctx, tx); err != nil {
		return wrapError("open", resource, err)
	}
	exclusive, shared := c.Token.String(), "0"
	if c.Shared {
		exclusive, shared = shared, exclusive
	}
	var batch pgconn.Batch
	batch.ExecParams(openSQL, [][]byte{[]byte(resource), []byte(exclusive), []byte(shared)}, nil, nil, nil)
	batch.ExecParams(limitSQL, nil, nil, nil, nil)
	for _, statement := range then {
		batch.ExecParams(statement, nil, nil, nil, nil)
	}
	results, err := tx.Conn().PgConn().ExecBatch(ctx, &batch).ReadAll()
	if err != nil {
		return wrapError("open", resource, err)
	}
	stored, err := parseTokens(results)
	if err != nil {
		return wrapError("open", resource, err)
	}
	err = stored.Check(c)
	if stale, ok := errors.AsType[*fence.StaleError](err); ok {
		stale.Resource = resource
	}
	return err
}

// parseTokens reads the result of openSQL, which comes first.
func parseTokens(results []*pgconn.Result) (stored fence.Gate, err error) {
	if len(results) == 0 || len(results[0].Rows) != 1 {
		return stored, errors.New("the table redlock_gate did not store the token")
	}
	row := results[0].Rows[0]
	_, err = fmt.Sscan(string(row[0])+" "+string(row[1]), &stored.Exclusive, &stored.Shared)
	return stored, err
}
