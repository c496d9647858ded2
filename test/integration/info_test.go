package integration

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/rueidis"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/quorum"
	"example.com/redlock/redisnode"
)

// terseConn leads to a server whose INFO lacks a field.
type terseConn struct {
	client rueidis.Client
	hidden *regexp.Regexp
}

func (c terseConn) Do(ctx context.Context, args ...string) (any, error) {
	reply, err := c.client.Do(ctx, c.client.B().Arbitrary(args...).Build()).ToAny()
	if text, ok := reply.(string); ok && args[0] == "INFO" {
		return c.hidden.ReplaceAllString(text, ""), nil
	}
	if rueidis.IsRedisNil(err) {
		return nil, nil
	}
	return reply, err
}

func (terseConn) Listen(context.Context, string, func(), func(string)) error {
	return errors.ErrUnsupported
}

func (terseConn) Close() error { return nil }

// Faults: F91.
func TestAServerWhoseInfoLacksAFieldIsUnfit(t *testing.T) {
	t.Parallel()
	rs := start(t, 1, "--maxmemory", "1gb", "--maxmemory-policy", "volatile-lru")
	for _, field := range []string{"run_id", "role", "master_replid", "evicted_keys"} {
		conn := terseConn{rs.Client(0), regexp.MustCompile(`(?m)^` + field + `:.*\n`)}
		//lint:ignore SA1019 New is released, so it must keep working.
		b, err := quorum.New([]quorum.Node{redisnode.New(conn, "terse")}, &quorum.Config{Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		lk, err := redlock.New(b, nil)
		if err != nil {
			t.Fatal(err)
		}
		names := func(err error) bool {
			e, ok := errors.AsType[*redlock.UnfitError](err)
			return ok && e.Reason == backend.UnfitInfo && strings.Contains(e.Text, field+",") && strings.Contains(e.Text, "--best-effort")
		}
		if _, err := initNodes(t, lk, nil); !names(err) {
			t.Errorf("%s: init: %v", field, err)
		}
		if _, err := lk.Acquire(t.Context(), "x", nil); !names(err) {
			t.Errorf("%s: acquire: %v", field, err)
		}
		wantFinding(t, lk, "that INFO lacks "+field, func(f redlock.Finding) bool { return names(f.Err) })
		closeLocker(t, lk)
	}
}
