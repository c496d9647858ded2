// Package metrics tests the collector under random faults, and the traces with OpenTelemetry's SDK: on
// both engines in virtual time, on real Redis servers and on a real PostgreSQL. It runs on Linux.
package metrics
