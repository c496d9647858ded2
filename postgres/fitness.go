package postgres

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"example.com/redlock/backend"
)

// facts is what the schema's function of that name returns.
type facts struct {
	Version         string
	ReadOnly, Fsync bool
	// Commit is synchronous_commit, and Synchronous is synchronous_standby_names.
	Commit, Synchronous string
	Standbys, Functions int
	// Lacks lists the rights that the user needs and has not.
	Lacks string
}

// examine fails if nothing can be locked.
func (s *store) examine(ctx context.Context) (f facts, err error) {
	switch err = s.ask(ctx, call("facts"), &f); {
	case f.ReadOnly:
		err = errReadOnly
	case err == nil && f.Functions < strings.Count(schemaSQL, "CREATE OR REPLACE FUNCTION"):
		err = errNoSchema
	case f.Lacks != "":
		err = &backend.UnfitError{Reason: backend.UnfitPermission, Text: s.schema.expand("the user lacks " + f.Lacks + " on the tables in @")}
	}
	return f, err
}

func (s *store) Nodes(ctx context.Context) []backend.NodeState {
	f, err := s.examine(ctx)
	return []backend.NodeState{{Node: s.name, Version: f.Version, Durable: f.Fsync, HasRecords: f.Version != "", Err: err}}
}

// Init leaves a schema that exists alone, so it needs no right to create one then.
func (s *store) Init(ctx context.Context) []backend.NodeState {
	states := s.Nodes(ctx)
	if !errors.Is(states[0].Err, errNoSchema) {
		return states
	}
	err := s.ask(ctx, "SELECT pg_advisory_xact_lock(hashtext('@'));\n"+schemaSQL, nil)
	// The outcome counts: IF NOT EXISTS can fail over what another Init has just made.
	states = s.Nodes(ctx)
	if state := &states[0]; state.Err != nil {
		state.Err = cmp.Or(err, state.Err)
	} else if err == nil {
		state.Standing, state.HasRecords = "new", false
	}
	return states
}
