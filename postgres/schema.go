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
// Run the SQL in its own transaction, because it may have to build an index, which blocks all locks until the commit.
// The comment at its top says how to avoid that.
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
