package peers

import (
	"context"
	"errors"
	"hash/fnv"

	"github.com/jackc/pgx/v5/pgxpool"
)

// advisoryPeer is PostgreSQL's session-level advisory lock, through pgx with its default of prepared
// statements. The lock belongs to a connection, so a caller keeps one from Lock until Unlock.
type advisoryPeer struct{ pool *pgxpool.Pool }

func openAdvisory(ctx context.Context, s Settings) (Peer, error) {
	config, err := pgxpool.ParseConfig(s.Nodes[0])
	if err != nil {
		return nil, err
	}
	// With fewer connections, callers would wait for the pool instead of the lock.
	config.MaxConns = max(config.MaxConns, int32(s.Goroutines))
	pool, err := pgxpool.NewWithConfig(ctx, config)
	return advisoryPeer{pool}, err
}

func (p advisoryPeer) Lock(ctx context.Context, names []string) (Held, error) {
	conn, err := p.pool.Acquire(ctx)
	if err != nil {
		return Held{}, err
	}
	key := advisoryKey(names[0])
	if _, err := conn.Exec(ctx, "SELECT pg_advisory_lock($1)", key); err != nil {
		conn.Release() // pgx has closed it if the wait was cut off, so a late grant ends with the session
		return Held{}, err
	}
	return Held{Unlock: func(ctx context.Context) error {
		defer conn.Release()
		var held bool
		if err := conn.QueryRow(ctx, "SELECT pg_advisory_unlock($1)", key).Scan(&held); err != nil {
			return errors.Join(err, conn.Conn().Close(ctx)) // the next caller must not inherit the lock
		}
		if !held {
			return errors.New("advisory: not held any more")
		}
		return nil
	}}, nil
}

// advisoryKey hashes a name, because PostgreSQL identifies an advisory lock by a number.
func advisoryKey(name string) int64 {
	h := fnv.New64a()
	h.Write([]byte(name))
	return int64(h.Sum64())
}

func (p advisoryPeer) Close() error {
	p.pool.Close()
	return nil
}
