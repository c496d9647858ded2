package redisserver_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestDoReturnsEveryKindOfReply(t *testing.T) {
	t.Parallel()
	s := start(t, "--requirepass", "secret")
	got, err := s.Do(t.Context(), "EVAL", "return {1, ARGV[1], false, {}, {ok='OK'}}", "0", "a\r\nb")
	want := []any{int64(1), "a\r\nb", nil, []any{}, "OK"}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, %v, want %#v", got, err, want)
	}
	_, err = s.Do(t.Context(), "NONSENSE")
	if err == nil || !strings.Contains(err.Error(), "unknown command") {
		t.Errorf("an unknown command: %v", err)
	}
}

func TestDoEndsWithItsContext(t *testing.T) {
	t.Parallel()
	s := start(t)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := s.Do(ctx, "BLPOP", "empty", "0")
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the deadline", err)
	}
}
