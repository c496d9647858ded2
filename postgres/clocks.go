package postgres

import (
	"fmt"
	"slices"

	"example.com/redlock/internal/driver"
)

// The SQL functions store the caller's clocks in traces, and judge traces by them. The clocks travel in a setting of the
// transaction. These statements use set_config, because pg_stat_statements would list each SET with another value separately.

// clocksSQL returns a statement that sets the clocks, and gives no row. It works on every revision.
func clocksSQL() string {
	return fmt.Sprintf("SELECT 1 WHERE set_config('redlock.clocks', '%s', true) IS NULL; ", driver.ReadClocks())
}

// revisionSQL names a function that earlier revisions lack, so that a request fails before it relies on their rules.
const revisionSQL = "'@.timeline_slot'::regproc"

// grantingSQL replaces clocksSQL in a transaction that grants or lengthens leases or holds.
func (s schema) grantingSQL(clocks driver.Clocks) string {
	return fmt.Sprintf("SELECT 1 WHERE concat(set_config('redlock.clocks', '%s', true), %s) IS NULL; ", clocks, s.expand(revisionSQL))
}

// openingOf returns grantingSQL unless all of ops are releases, which work anywhere.
func (s schema) openingOf(ops []operation, clocks driver.Clocks) string {
	if addsRows(ops) {
		return s.grantingSQL(clocks)
	}
	return ""
}

func addsRows(ops []operation) bool {
	return slices.ContainsFunc(ops, func(o operation) bool { return !o.Drops })
}
