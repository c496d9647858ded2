// Package metrics tests the collector under random faults: on both engines in virtual time, on
// real Redis servers and on a real PostgreSQL. It is a module of its own, so that users of the
// collector get no database driver. It runs on Linux.
package metrics
