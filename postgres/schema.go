package postgres

import (
	_ "embed"
	"strings"

	"example.com/redlock"
	"example.com/redlock/driver"
)

// schemaSQL has an @ in place of the schema.
//
//go:embed schema.sql
var schemaSQL string

// Schema returns the SQL that Locker.Init runs, for a migration or an administrator. It is one
// statement, which creates the schema, or mends and upgrades it while it is in use. It leaves a later
// revision alone. namespace is that of redlock.Options, and may be empty.
//
// An upgrade that adds an index holds up all locking until its commit, so run it in a transaction of its own.
func Schema(namespace string) (string, error) {
	cfg, err := driver.Configure(&redlock.Options{Namespace: namespace})
	if err != nil {
		return "", err
	}
	return schemaOf(cfg.Namespace).expand(schemaSQL), nil
}

// schema is the quoted name of a namespace's schema, and of its channel. Statements always name
// it: clients with different search paths must not find different tables.
type schema string

const schemaPrefix = "locks_"

// schemaOf needs a namespace that was checked, which has no quotes.
func schemaOf(namespace string) schema { return schema(`"` + schemaPrefix + namespace + `"`) }

func (s schema) expand(sql string) string { return strings.ReplaceAll(sql, "@", string(s)) }
