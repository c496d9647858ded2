package postgres

import (
	_ "embed"
	"strings"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
)

// schemaSQL has an @ in place of the schema.
//
//go:embed schema.sql
var schemaSQL string

// Schema returns the SQL that Locker.Init runs, for use in a migration or by an administrator. namespace is
// the value of Options.Namespace, and may be empty.
//
// The SQL is a single statement that creates, repairs or upgrades the schema, even while leases are held
// and Transact is running. It restores a missing index and modified functions, resets anything set by ALTER
// FUNCTION, and keeps all grants. It does not change a schema that has a later revision.
//
// Tables that it creates grant no lease for 30 s, or for the lease's TTL if that is longer, because the database may have
// lost its data. Locker.Init waits for that. If the database has never been used for locks and replaces no other,
// InitOptions.Force ends the pause.
//
// Run an upgrade from revision 0 or 1 in its own transaction, because no lock can be acquired or renewed between
// building the index and the commit. The upgrade first waits for the table up to six times, delaying
// clients by at most 200 ms each time. If the table stays busy, it fails and changes nothing. Afterwards,
// requests may read the whole table until older write transactions have ended. To avoid all of this, build
// the index first:
//
//	CREATE INDEX CONCURRENTLY leases_by_place ON locks_redlock.leases ((name || ''), place);
func Schema(namespace string) (string, error) {
	cfg, err := driver.Configure(&redlock.Options{Namespace: namespace})
	if err != nil {
		return "", err
	}
	return schemaOf(cfg.Namespace).expand(schemaSQL), nil
}

// schema is the quoted name of a namespace's schema, which is also its notification channel. All
// statements are schema-qualified, so that clients with different search paths use the same tables.
type schema string

const schemaPrefix = "locks_"

// schemaOf does not escape namespace, which must have been validated and therefore contains no quotes.
func schemaOf(namespace string) schema { return schema(`"` + schemaPrefix + namespace + `"`) }

func (s schema) expand(sql string) string { return strings.ReplaceAll(sql, "@", string(s)) }
