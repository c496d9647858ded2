package main

import (
	"context"
	"errors"
	"fmt"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
)

// reworded is an error with another text, for people and for programs.
type reworded struct {
	text string
	err  error
}

func (r reworded) Error() string { return r.text }

func (r reworded) Unwrap() error { return r.err }

// waitError is the error of a wait for name. A place in line that has ended leaves as an outage
// does, because the code of a lost lease says that a command has run and was stopped.
func waitError(s *store.Kind, name string, err error) error {
	if s == nil || !errors.Is(err, redlock.ErrLost) {
		return err
	}
	text := fmt.Sprintf("the wait for %s has ended, and nothing was started: %s has dropped the place in line", ui.Printable(name), s.Name)
	return ui.WithBrief(text, reworded{text + ": " + ui.FullText(err), redlock.ErrNoQuorum})
}

// usable is an error if no lock could be taken. Only the store knows how many of its members it
// needs, so it is asked about a name.
func usable(s *store.Kind, ctx context.Context, lk *redlock.Locker, members []redlock.NodeState) error {
	if n, err := refusals(members, func(err error) bool { return err != nil }); n == len(members) {
		return reworded{"no lock can be taken on " + s.Name, err}
	}
	_, err := lk.Inspect(ctx, "status")
	return err
}
