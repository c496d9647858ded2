package postgres

import (
	"context"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
)

// holder is what the schema's function of that name returns.
type holder struct {
	Name, Owner []byte
	State       string
	Token       fence.Token
	Since       time.Time
	Readers     int
	Remaining   int64 // microseconds
}

// status is that of a free name if h is nil.
func (h *holder) status() backend.Status {
	if h == nil {
		return backend.Status{}
	}
	s := backend.Status{
		Name: string(h.Name), Held: true, Broken: h.State == "broken", Kept: h.State == "kept",
		Readers: h.Readers, Remaining: time.Duration(h.Remaining) * time.Microsecond,
	}
	if h.Readers == 0 {
		s.Owner, s.Token, s.Since = string(h.Owner), h.Token, h.Since
	}
	return s
}

func (s *store) Inspect(ctx context.Context, name string) (backend.Status, error) {
	var found struct {
		Holder  *holder
		Waiting int
		Line    []struct {
			Owner  []byte
			Shared bool
			Since  time.Time
		}
	}
	err := s.ask(ctx, call("inspect", name), &found)
	status := found.Holder.status()
	status.Waiting = found.Waiting
	for _, row := range found.Line {
		waiter := backend.Waiter{Owner: string(row.Owner), Since: row.Since}
		if row.Shared {
			waiter.Mode = backend.Shared
		}
		status.Line = append(status.Line, waiter)
	}
	return status, err
}

func (s *store) List(ctx context.Context, match func(string) bool) (found []backend.Status, err error) {
	var holders []holder
	err = s.ask(ctx, call("list"), &holders)
	for _, h := range holders {
		if match(string(h.Name)) {
			found = append(found, h.status())
		}
	}
	return found, err
}

func (s *store) Break(ctx context.Context, name string, now bool) error {
	return s.ask(ctx, call("break", name, now), nil)
}
