// Package advisory runs a lease on PostgreSQL and both kinds of advisory lock through the same faults, on real
// servers. It checks the table in test/bench/README.md, and runs on Linux.
package advisory
