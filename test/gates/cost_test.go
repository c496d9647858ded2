//go:build linux

package gates

import (
	"context"
	"database/sql"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/postgres/pgxgate"
	"example.com/redlock/test/internal/fixture"
)

// countingConn counts round trips, because pgx sends each request with one Write.
type countingConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countingConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

// sale is one way to run a transaction with one UPDATE.
type sale struct {
	name string
	run  func(resource string, token fence.Token) error
}

// sales returns that transaction with and without each gate, on a server that is rtt away.
func sales(t testing.TB, rtt time.Duration) (all []sale, roundTrips *atomic.Int64) {
	ctx, direct, roundTrips := t.Context(), newPostgres(t), new(atomic.Int64)
	_, err := direct.Exec(sqlgate.Schema + "; CREATE TABLE stock AS SELECT 0 AS count")
	fixture.Must(t, err)
	network := fixture.Network(t, server.Addr())
	network.SetRoundTrip(rtt)
	config, err := pgxpool.ParseConfig(strings.Replace(urlOf(t, direct), server.Addr(), network.Addrs()[0], 1) + "?sslmode=disable")
	fixture.Must(t, err)
	config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return countingConn{conn, roundTrips}, err
	}
	// Both pools would ping a connection that has been idle for a second.
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
	db := stdlib.OpenDB(*config.ConnConfig, stdlib.OptionShouldPing(func(context.Context, stdlib.ShouldPingParams) bool { return false }))
	t.Cleanup(func() { fixture.Must(t, db.Close()) })
	pool, gate := openPool(t, config), sqlgate.New(nil)

	const update = "UPDATE stock SET count = count - $1"
	byPgx := func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, update, 3)
		return err
	}
	bySQL := func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, update, 3)
		return err
	}
	return []sale{
		{"pgx", func(string, fence.Token) error { return pgx.BeginFunc(ctx, pool, byPgx) }},
		{"pgxgate", func(resource string, token fence.Token) error { return pgxgate.Do(ctx, pool, resource, token, byPgx) }},
		{"sql", func(string, fence.Token) error {
			tx, err := db.BeginTx(ctx, nil)
			if err != nil {
				return err
			}
			defer tx.Rollback()
			if err := bySQL(tx); err != nil {
				return err
			}
			return tx.Commit()
		}},
		{"sqlgate", func(resource string, token fence.Token) error { return gate.Do(ctx, db, resource, token, bySQL) }},
	}, roundTrips
}

// docs/benchmarks.md shows these figures. Each gate follows the sale that prepares the UPDATE on its connection.
func TestRoundTripsOfTheSQLGates(t *testing.T) {
	t.Parallel()
	all, roundTrips := sales(t, 0)
	count := func(s sale, resource string) int64 {
		before := roundTrips.Load()
		fixture.Must(t, s.run(s.name+resource, 5))
		return roundTrips.Load() - before
	}
	want := map[string][2]int64{"pgx": {3, 3}, "pgxgate": {4, 4}, "sql": {3, 3}, "sqlgate": {6, 9}}
	for _, s := range all {
		if first := count(s, "known"); s.name == "pgxgate" && first != 4 {
			t.Errorf("pgxgate's first call on a connection took %d round trips, want 4", first)
		}
		if got := [2]int64{count(s, "known"), count(s, "new")}; got != want[s.name] {
			t.Errorf("%s: got %v round trips for a known and a new resource, want %v", s.name, got, want[s.name])
		}
	}
}

// BenchmarkSQLGates lets the four kinds of sale take turns, so that a noisy machine affects them alike.
func BenchmarkSQLGates(b *testing.B) {
	all, roundTrips := sales(b, 2*time.Millisecond)
	token := fence.Token(1)
	for _, s := range all {
		fixture.Must(b, s.run("apples", token)) // connects, and prepares the statements
	}
	times, trips := make([]time.Duration, len(all)), make([]int64, len(all))
	for b.Loop() {
		token++
		for i, s := range all {
			began, before := time.Now(), roundTrips.Load()
			fixture.Must(b, s.run("apples", token))
			times[i] += time.Since(began)
			trips[i] += roundTrips.Load() - before
		}
	}
	for i, s := range all {
		b.ReportMetric(1000*times[i].Seconds()/float64(b.N), s.name+"-ms")
		b.ReportMetric(float64(trips[i])/float64(b.N), s.name+"-trips")
	}
}
