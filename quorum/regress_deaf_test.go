package quorum

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/protocol"
	"example.com/redlock/memnode"
)

// refusesListeners is a node where a client can ask, but not subscribe: one with as many
// clients as it takes, for instance.
type refusesListeners struct{ *memnode.Client }

func (refusesListeners) Listen(context.Context, protocol.Keyspace, string, func(), func(protocol.Wake)) error {
	return &protocol.CallError{Err: errors.New("max number of clients reached")}
}

// TestANodeThatCannotBeListenedTo is told of once, with the reason.
func TestANodeThatCannotBeListenedTo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 1)
		var said bytes.Buffer
		b, err := New([]Node{refusesListeners{s.ms[0].Client()}}, &Config{Logger: slog.New(slog.NewTextHandler(&said, nil))})
		if err != nil {
			t.Fatal(err)
		}
		held := s.take(s.open(nil), ofTenSeconds)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, _ = b.Acquire(ctx, ofTenSeconds)
		_ = b.Close(t.Context())
		_ = held.Release(t.Context())
		if n := strings.Count(said.String(), "max number of clients reached"); n != 1 {
			t.Errorf("said %d times:\n%s", n, said.String())
		}
	})
}
