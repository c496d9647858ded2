package postgres

import "context"

// rightsSQL finds what the user lacks in the schema. It reads only system catalogs, so it needs no privileges. The server
// quotes the names.
const rightsSQL = `SELECT json_build_object('user', quote_ident(current_user), 'database', quote_ident(current_database()),
  'schemaExists', here IS NOT NULL, 'lacksUsage', NOT has_schema_privilege(here, 'USAGE'),
  'lacksOnTables', (SELECT string_agg(DISTINCT needed, ', ') FROM pg_class, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) AS needed
    WHERE relnamespace = here AND relname IN ('leases', 'counters') AND NOT has_table_privilege(oid, needed)),
  'lacksExecute', EXISTS (SELECT FROM pg_proc WHERE pronamespace = here AND NOT has_function_privilege(oid, 'EXECUTE')))
FROM to_regnamespace('@') AS here`

// rights is the result of rightsSQL.
type rights struct {
	User, Database                         string
	SchemaExists, LacksUsage, LacksExecute bool
	LacksOnTables                          string
}

// askFor returns the advice to run statements, each of which ends with the user's name. That name is added last, because
// it may contain an @.
func (r rights) askFor(s schema, statements ...string) string {
	advice := "ask an administrator to connect to the database " + r.Database + " and run:"
	for _, statement := range statements {
		advice += " " + s.expand(statement) + " " + r.User + ";"
	}
	return advice
}

// adviseGrants returns the advice to grant what the user lacks in the schema, or an empty string if it finds nothing.
func (s *store) adviseGrants(ctx context.Context) string {
	var r rights
	_ = s.queryJSON(ctx, rightsSQL, &r) // the caller is already reporting a problem
	var grants []string
	if r.LacksUsage {
		grants = append(grants, "GRANT USAGE ON SCHEMA @ TO")
	}
	if r.LacksOnTables != "" {
		grants = append(grants, "GRANT "+r.LacksOnTables+" ON @.leases, @.counters TO")
	}
	if r.LacksExecute {
		grants = append(grants, "GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA @ TO")
	}
	if len(grants) == 0 {
		return ""
	}
	return r.askFor(s.schema, grants...)
}
