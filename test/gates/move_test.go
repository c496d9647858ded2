//go:build linux

package gates

import (
	"errors"
	"net/http"
	"path/filepath"
	"testing"

	"example.com/redlock/fence"
	"example.com/redlock/fence/httpgate"
	"example.com/redlock/fence/memgate"
)

// TestGatesFollowALockFromStoreToStore finds the offsets as docs/gates.md says. It is not parallel,
// because the end of an httptest.Server closes connections of http.DefaultTransport.
func TestGatesFollowALockFromStoreToStore(t *testing.T) {
	ctx, inMemory, url := bounded(t), memgate.New(0), serveStock(t)
	gates := lastingGates(t, redis(t), sqlite(t), filepath.Join(t.TempDir(), "stock"))
	gates["memory"] = opener(ctx, inMemory.Open, inMemory.OpenShared)
	gates["http"] = func(token fence.Token, shared bool) error {
		open := httpgate.Open
		if shared {
			open = httpgate.OpenShared
		}
		return request(ctx, open(nil, name, token), http.MethodGet, url+"/http", "")
	}
	byPgx := postgresKind.create(t)
	byPgx = byPgx.byPgxgate(t, urlOf(t, byPgx.db))
	gates["pgx"] = func(token fence.Token, shared bool) error {
		return byPgx.do(ctx, name, fence.Claim{Token: token, Shared: shared}, noWork)
	}
	const micros = 1_800_000_000_000_000
	for what, open := range gates {
		last := fence.Token(micros)
		if err := open(last, false); err != nil {
			t.Fatalf("%s: opening the gate with token %d returned %v, want no error", what, last, err)
		}
		// To etcd, back to Redis, to ZooKeeper, and to a PostgreSQL whose clock is behind.
		for _, first := range []fence.Token{2, micros + 1000, 1 << 32, micros} {
			offset := uint64(max(last, first) - first)
			reader, writer := (first + 1).Plus(offset), (first + 2).Plus(offset)
			if err := open(reader, true); err != nil {
				t.Errorf("%s: a reader after %v: %v", what, first, err)
			}
			if err := open(last, false); !errors.Is(err, fence.ErrStale) {
				t.Errorf("%s: the late holder of %v: got %v, want ErrStale", what, last, err)
			}
			if open(first.Plus(uint64(fence.MaxToken)), false) == nil {
				t.Errorf("%s: opened with an offset that is too large", what)
			}
			if err := open(writer, false); err != nil {
				t.Errorf("%s: a writer after %v: %v", what, first, err)
			}
			last = writer
		}
	}
}
