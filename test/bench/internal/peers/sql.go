package peers

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgxpool"
)

// sqlPeer is a baseline. It sends the statements of package postgres, as that sends them, and does nothing else.
type sqlPeer struct{ pool *pgxpool.Pool }

func openSQL(ctx context.Context, s Settings) (Peer, error) {
	ours, err := openRedlock(ctx, s) // makes the schema
	if err != nil {
		return nil, err
	}
	if err := ours.Close(); err != nil {
		return nil, err
	}
	pool, err := pgxpool.New(ctx, s.Nodes[0])
	return sqlPeer{pool}, err
}

func (p sqlPeer) Lock(ctx context.Context, names []string) (Held, error) {
	row := fmt.Sprintf(`E'\\x%x', E'\\x%x'`, names[0], rand.Text())
	token, err := p.call(ctx, fmt.Sprintf("acquire(%s, '%v', '', false, true, false)", row, TTL))
	if err != nil {
		return Held{}, err
	}
	if token == 0 {
		return Held{}, errors.New("sql: the name is held")
	}
	return Held{Token: token, Unlock: func(ctx context.Context) error {
		_, err := p.call(ctx, "release("+row+", false)")
		return err
	}}, nil
}

// call runs a function of the schema, and returns the token if its answer has one.
func (p sqlPeer) call(ctx context.Context, function string) (uint64, error) {
	var answer struct{ Token uint64 }
	err := p.pool.AcquireFunc(ctx, func(c *pgxpool.Conn) error {
		results, err := c.Conn().PgConn().Exec(ctx, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SELECT locks_redlock."+function).ReadAll()
		if err != nil {
			return err
		}
		text := results[1].Rows[0][0]
		if text == nil {
			return errors.New("sql: the lease has ended")
		}
		return json.Unmarshal(text, &answer)
	})
	return answer.Token, err
}

func (p sqlPeer) Close() error {
	p.pool.Close()
	return nil
}
