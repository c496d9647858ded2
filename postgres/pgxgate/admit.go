package pgxgate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/gatesql"
)

// openSQL records a claim in the row of the resource $1, and returns the row's tokens and count. The claim's token is $2
// if it is exclusive and $3 if it is shared, and the other parameter is 0.
//
// A claim that is already stale gets the tokens without locking the row, so that a late holder cannot delay the current
// one. A claim can also become stale while it waits for the row. The returned tokens show that too, and the caller then
// rolls the change back.
const openSQL = `WITH stale AS (
	SELECT exclusive_token, shared_token, opened FROM redlock_gate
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
	RETURNING exclusive_token, shared_token, opened
)
TABLE stale UNION ALL TABLE raised`

// admit opens the gate and then executes further statements, all in one round trip. It returns how often the gate has been
// opened. tx must be running, and after an error the caller must roll it back.
//
// It uses pgconn's unnamed statements. pgx's own batches follow the connection's query mode, which by default prepares
// statements. That takes another round trip, and fails behind a pooler that does not track them.
func admit(ctx context.Context, tx pgx.Tx, resource string, c fence.Claim, then ...string) (opened int64, err error) {
	if err := cmp.Or(gatesql.CheckToken(c), wrapError("open", resource, ctx.Err())); err != nil {
		return 0, err
	}
	exclusive, shared := c.Token.String(), "0"
	if c.Shared {
		exclusive, shared = shared, exclusive
	}
	batch := new(pgconn.Batch)
	batch.ExecParams(openSQL, [][]byte{[]byte(resource), []byte(exclusive), []byte(shared)}, nil, nil, nil)
	for _, statement := range then {
		batch.ExecParams(statement, nil, nil, nil, nil)
	}
	began := time.Now()
	results, err := tx.Conn().PgConn().ExecBatch(ctx, batch).ReadAll()
	if err != nil {
		return 0, wrapError("open", resource, gatesql.ExplainWait(ctx, err, began, false))
	}
	rows := results[0].Rows
	if len(rows) != 1 {
		return 0, wrapError("open", resource, errors.New("the table redlock_gate did not store the token"))
	}
	var stored fence.Gate
	if _, err := fmt.Sscan(string(bytes.Join(rows[0], []byte(" "))), &stored.Exclusive, &stored.Shared, &opened); err != nil {
		return 0, wrapError("open", resource, err)
	}
	return opened, gatesql.NameResource(stored.Check(c), resource)
}
