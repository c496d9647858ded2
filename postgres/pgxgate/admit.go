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

const countSQL = "SELECT opened FROM redlock_gate WHERE resource = $1::text"

// admit opens the gate and then executes further statements, all in one round trip. After an error, the caller must roll
// tx back.
func admit(ctx context.Context, tx pgx.Tx, resource string, c fence.Claim, then ...string) error {
	batch := opening(resource, c)
	for _, statement := range then {
		batch.ExecParams(statement, nil, nil, nil, nil)
	}
	_, err := send(ctx, tx, batch, resource, c)
	return err
}

// admitAndCount is like admit, and returns how often the gate has been opened.
func admitAndCount(ctx context.Context, tx pgx.Tx, resource string, c fence.Claim) (opened int64, err error) {
	batch := opening(resource, c)
	batch.ExecParams(countSQL, [][]byte{[]byte(resource)}, nil, nil, nil)
	results, err := send(ctx, tx, batch, resource, c)
	if err != nil {
		return 0, err
	}
	err = scanRow(results[1], &opened)
	return opened, wrapError("open", resource, err)
}

// opening returns a batch that begins with openSQL.
//
// It uses pgconn's unnamed statements. pgx's own batches follow the connection's query mode, which by default prepares
// statements. That takes another round trip, and fails behind a pooler that does not track them.
func opening(resource string, c fence.Claim) *pgconn.Batch {
	exclusive, shared := c.Token.String(), "0"
	if c.Shared {
		exclusive, shared = shared, exclusive
	}
	batch := new(pgconn.Batch)
	batch.ExecParams(openSQL, [][]byte{[]byte(resource), []byte(exclusive), []byte(shared)}, nil, nil, nil)
	return batch
}

// send executes a batch from opening, and checks that the gate has admitted c. tx must be running.
func send(ctx context.Context, tx pgx.Tx, batch *pgconn.Batch, resource string, c fence.Claim) ([]*pgconn.Result, error) {
	if err := cmp.Or(gatesql.CheckToken(c), wrapError("open", resource, ctx.Err())); err != nil {
		return nil, err
	}
	began := time.Now()
	results, err := tx.Conn().PgConn().ExecBatch(ctx, batch).ReadAll()
	if err != nil {
		return nil, wrapError("open", resource, gatesql.ExplainWait(ctx, err, began, false))
	}
	var stored fence.Gate
	if err := scanRow(results[0], &stored.Exclusive, &stored.Shared); err != nil {
		return nil, wrapError("open", resource, err)
	}
	return results, gatesql.NameResource(stored.Check(c), resource)
}

// scanRow reads numbers from the gate's row.
func scanRow(result *pgconn.Result, numbers ...any) error {
	if len(result.Rows) != 1 {
		return errors.New("the table redlock_gate did not store the token")
	}
	_, err := fmt.Sscan(string(bytes.Join(result.Rows[0], []byte(" "))), numbers...)
	return err
}
