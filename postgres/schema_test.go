//go:build linux

package postgres

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"example.com/redlock"
)

// queueSQL returns SQL in which callers with the ids from first to last request the lock "job". Their
// renewal times are set in the future, so that they are never skipped as unresponsive.
func queueSQL(first, last int, shared bool) string {
	return fmt.Sprintf(`SELECT @.acquire('job', n::text::bytea, '1 h', '', %t, true, false) FROM generate_series(%d, %d) AS n;
		UPDATE @.leases SET renewed = now() + interval '30 min'`, shared, first, last)
}

// rowsRead returns how many rows of leases the statements read. Unlike a duration, this does not depend
// on the machine.
func (s setup) rowsRead(conn *pgx.Conn, statements string) int {
	count := func() (n int) {
		const query = "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relid = '@.leases'::regclass"
		s.must(conn.QueryRow(s.Context(), schemaOf(s.options.Namespace).expand(query)).Scan(&n))
		return n
	}
	s.exec(conn, "BEGIN")
	defer s.exec(conn, "ROLLBACK")
	before := count()
	s.exec(conn, statements)
	return count() - before
}

func TestRequestsReadOnlyTheHeadOfALongQueue(t *testing.T) {
	s := newSetup(t)
	conn := s.connect()
	defer hangUp(conn)
	s.exec(conn, "VACUUM ANALYZE @.leases")
	s.exec(conn, queueSQL(0, 1000, false))
	for _, statistics := range []string{"stale", "fresh"} {
		for what, statements := range map[string]string{
			"a new waiter": "SELECT @.acquire('job', 'new', '1 h', '', true, true, false)",
			"a heartbeat":  fmt.Sprintf(heartbeatSQL, `[{"n": 0, "name": "6a6f62", "id": "393939", "ttl": "1 h"}]`),
			"a try":        "SELECT @.acquire('job', '999', '1 h', '', false, true, true)",
			"a hand-over":  "SELECT @.release('job', '0', false); SELECT @.acquire('job', '1', '1 h', '', false, true, true)",
		} {
			if n := s.rowsRead(conn, statements); n == 0 || n > 150 {
				t.Errorf("with %s statistics, %s reads %d rows, want 1 to 150", statistics, what, n)
			}
		}
		s.exec(conn, "ANALYZE @.leases")
	}
}

func TestPositionIsExactUpTo100AndNeverTooLow(t *testing.T) {
	s := newSetup(t)
	s.sql(queueSQL(0, 150, false))
	waiter := s.caller()
	for _, c := range []struct{ ahead, want int }{{150, 150}, {120, 150}, {100, 100}, {0, 0}} {
		s.sql(fmt.Sprintf("DELETE FROM @.leases WHERE place > %d AND place <= 150", c.ahead))
		for _, woken := range []bool{false, true} { // a heartbeat, and a try
			waiter.woken.Store(woken)
			if got := waiter.try(false).Wait.Position; got != c.want {
				t.Errorf("%d waiters ahead, woken %v: position = %d, want %d", c.ahead, woken, got, c.want)
			}
		}
	}
}

func TestReaderDoesNotPassAWriterFarBackInTheQueue(t *testing.T) {
	s := newSetup(t)
	s.sql(queueSQL(0, 0, false) + ";" + queueSQL(1, 150, true) + ";" + queueSQL(151, 151, false))
	s.sql("SELECT @.release('job', '0', false)")
	_, err := s.open().TryAcquire(t.Context(), "job", &redlock.AcquireOptions{Mode: redlock.Shared})
	s.want(err, redlock.ErrHeld)
}

func TestCachedPlansStayEfficientWhenTheTableGrows(t *testing.T) {
	const fill = `INSERT INTO @.leases (name, id, state, token, expires)
		SELECT n::text::bytea, '', 'held', 1, now() + interval '1 h' FROM generate_series(%d, %d) AS n`
	s := newSetup(t)
	conn := s.connect()
	defer hangUp(conn)
	s.exec(conn, fmt.Sprintf(fill, 1, 8))
	s.exec(conn, "VACUUM ANALYZE @.leases")
	s.exec(conn, "SELECT @.list(), @.inspect(name), @.pin(name, token) FROM @.leases")
	s.exec(conn, fmt.Sprintf(fill, 9, 1000))
	for function, most := range map[string]int{"list()": 1000, "inspect('1000')": 5, "pin('1000', 1)": 5} {
		if n := s.rowsRead(conn, "SELECT @."+function); n == 0 || n > most {
			t.Errorf("%s reads %d rows, want 1 to %d", function, n, most)
		}
	}
}
