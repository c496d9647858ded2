package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
)

// facts is the result of the SQL function facts.
type facts struct {
	Version         string
	ReadOnly, Fsync bool
	Commit          string // synchronous_commit
	HidesHistory    bool
	// Lacks lists the required table privileges that the user is missing.
	Lacks string
	// LacksIndex is set if the revision should have an index that is missing or invalid.
	LacksIndex bool

	// catalog is read separately, because the SQL function facts may itself be missing or altered.
	catalog catalog
	// neon is set if fsync is off because the server is Neon's.
	neon bool
}

// neonSQL recognises Neon by its safekeepers. These servers store each commit, so the local disk does not matter.
const neonSQL = "SELECT to_json(coalesce(current_setting('neon.safekeepers', true), '') <> '')"

// checkFitness reads the facts about the server and the schema. It fails if nothing can be locked.
func (s *store) checkFitness(ctx context.Context) (f facts, err error) {
	f.catalog, err = s.readCatalog(ctx)
	if err != nil {
		return f, err
	}
	err = s.queryJSON(ctx, call("facts"), &f)
	denied := f.catalog.denied()
	switch {
	case f.ReadOnly:
		err = s.whyReadOnly(ctx)
	case f.catalog.revision() > revision && errors.Is(err, errNoSchema):
		err = errTooOld // this client's Init cannot repair a later revision
	case f.catalog.revision() > revision && errors.Is(err, lockerr.ErrUnfit) && !errors.Is(err, lockerr.ErrNotPermitted):
		err = fmt.Errorf("%w: %v", errTooOld, err)
	case err != nil:
		return f, err
	case f.catalog.earlier():
		err = s.earlierRevisionError()
	case f.catalog.incomplete():
		err = withInitAdvice(errNoSchema, s.route.commands)
	case f.Lacks != "":
		err = s.lacking(f.Lacks + " on the tables")
	case slices.ContainsFunc(denied, isRequired):
		err = s.lacking("EXECUTE on " + strings.Join(denied, ", "))
	case !f.Fsync:
		_ = s.queryJSON(ctx, neonSQL, &f.neon) // locks work even if the user may not read the setting
	}
	return f, err
}

const readOnlyRoleSQL = "SELECT to_json(source IN ('user', 'database user') AND NOT pg_is_in_recovery()) " +
	"FROM pg_settings WHERE name = 'default_transaction_read_only'"

// whyReadOnly returns the error for a session that cannot write.
func (s *store) whyReadOnly(ctx context.Context) error {
	var byRole bool
	if err := s.queryJSON(ctx, readOnlyRoleSQL, &byRole); err == nil && byRole {
		return readOnlyRoleError{}
	}
	return errReadOnly
}

func (s *store) lacking(rights string) error {
	return &backend.UnfitError{Reason: backend.UnfitPermission, Text: s.schema.expand("the user lacks " + rights + " in @")}
}

func (s *store) Nodes(ctx context.Context) []backend.NodeState {
	f, err := s.checkFitness(ctx)
	if err == nil {
		err = s.checkPause(ctx, s.ttl)
	}
	return []backend.NodeState{s.state(f, err)}
}

func (s *store) state(f facts, err error) backend.NodeState {
	return backend.NodeState{Node: s.name, Version: f.Version, Durable: f.Fsync || f.neon, HasRecords: f.Version != "", Err: err}
}

// installer describes the user who may upgrade or repair a schema.
const installer = "a user who owns the tables and functions and may create in their schema"

// installTimeoutSQL ends the wait for a concurrent installation before Init itself times out.
const installTimeoutSQL = "SET LOCAL lock_timeout = '3 s';\n"

var installSQL = installTimeoutSQL + schemaSQL

// Init creates, upgrades or repairs the schema. Applications may call it at every startup, with any
// database user, so it succeeds if the schema works but cannot be repaired. It logs that
// problem, and Doctor reports it.
func (s *store) Init(ctx context.Context) []backend.NodeState {
	f, err := s.checkFitness(ctx)
	state := s.state(f, err)
	missing := errors.Is(err, errNoSchema)
	outdated := f.catalog.outdated() || f.LacksIndex
	switch {
	case err == nil && outdated:
		s.repair(ctx, f.catalog)
	case missing, outdated && f.catalog.mayInstall() && !f.ReadOnly:
		failure := s.withoutSpare().queryJSON(ctx, installSQL, nil)
		// Check again even after a failure, because a concurrent Init may have installed the schema.
		state = s.state(s.checkFitness(ctx))
		if state.Err != nil {
			state.Err = cmp.Or(s.explainInstall(ctx, failure), state.Err)
		} else if missing && failure == nil {
			state.Standing = backend.StandingNew
			state.HasRecords = false
		}
	}
	return []backend.NodeState{state}
}

// repair repairs a working schema. A failed attempt is logged at error level, so that the
// command shows it even in quiet mode.
func (s *store) repair(ctx context.Context, found catalog) {
	const notRepaired = "redlock: locks work, but the schema was not repaired"
	if !found.mayInstall() {
		s.logger.Warn(notRepaired, "node", s.name, "error", "that needs "+installer)
	} else if err := s.withoutSpare().queryJSON(ctx, installSQL, nil); err != nil {
		s.logger.Error(notRepaired, "node", s.name, "error", err)
	}
}

// explainInstall adds a remedy to err if the installation failed for lack of privileges.
func (s *store) explainInstall(ctx context.Context, err error) error {
	if !errors.Is(err, lockerr.ErrNotPermitted) {
		return err
	}
	var r rights
	if s.queryJSON(ctx, rightsSQL, &r) != nil || r.SchemaExists {
		return fmt.Errorf("%w; this needs %s", err, installer)
	}
	return fmt.Errorf("%w; before you try again, %s", err, r.askFor(s.schema, "CREATE SCHEMA @ AUTHORIZATION"))
}
