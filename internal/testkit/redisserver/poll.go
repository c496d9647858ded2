package redisserver

import (
	"context"
	"fmt"
	"strings"
	"time"
)

const (
	// pollInterval is the time between two looks at a set-up.
	pollInterval = 20 * time.Millisecond
	// patience is how long one look waits for a member, which may be frozen.
	patience = 500 * time.Millisecond
)

// poll waits until check has no objection. If ctx ends first, the error has the last one.
func poll(ctx context.Context, what string, check func() error) error {
	var objection error
	for {
		err := check()
		if err == nil {
			return nil
		}
		// A look that ctx has cut short says nothing of the set-up.
		if objection == nil || ctx.Err() == nil {
			objection = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("redisserver: waiting for %s: %w: %v", what, context.Cause(ctx), objection)
		case <-time.After(pollInterval):
		}
	}
}

// pollFor is poll for a check that finds something.
func pollFor[T any](ctx context.Context, what string, check func() (T, error)) (T, error) {
	var result T
	err := poll(ctx, what, func() error {
		found, err := check()
		if err == nil {
			result = found
		}
		return err
	})
	return result, err
}

// ask is Do for one look: it has little patience, and it wants a reply of type T.
func ask[T any](ctx context.Context, s *Server, command ...string) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	reply, err := s.Do(ctx, command...)
	value, ok := reply.(T)
	if err == nil && !ok {
		err = fmt.Errorf("%s answers %s with %v", s.Addr(), command[0], reply)
	}
	return value, err
}

// askFields asks for a text of name:value lines, as INFO has them.
func askFields(ctx context.Context, s *Server, command ...string) (map[string]string, error) {
	text, err := ask[string](ctx, s, command...)
	fields := make(map[string]string)
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	return fields, err
}
