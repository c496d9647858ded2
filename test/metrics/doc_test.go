// Package metrics tests the collector under random faults: on both engines in virtual time, on
// real Redis servers and on a real PostgreSQL. It runs on Linux.
package metrics
