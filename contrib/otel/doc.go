// Package redlockotel adds a redlock.Locker's waits and holds to OpenTelemetry traces, on any store.
//
// A call that acquires a lock gets a span named "redlock.wait", and its lease a span named
// "redlock.hold", which includes the release. Both are children of the span in the call's context.
// Each is created when it ends, with its true start time, so the work under a lock appears beside
// the hold and not inside it. AcquireAll has these spans for each name, and a semaphore has them for
// each caller, under the semaphore's name. A caller of package once that waits for another caller in
// its own process gets a wait span with the outcome followed.
//
// # Attributes
//
//   - redlock.name is the name of the lock, with U+FFFD in place of invalid UTF-8.
//   - redlock.token is the lease's fencing token. It is a string, because viewers round large numbers.
//   - redlock.outcome of a wait is acquired, closed, canceled, timeout, held, quarantined, no_quorum
//     or error, as in [example.com/redlock/contrib/prometheus]. For a hold it is released, moved
//     (by Handle) or lost, or else one of the words above for a release that failed.
//   - redlock.loss says why a lease was lost: expired, removed, not_renewed or closed.
//   - error.type is set only on a failed span. It is the first of lost, quarantined, no_quorum
//     and timeout that applies, or else _OTHER, as for a refused password.
//
// # Failed spans
//
// A wait that ends without a lease has the status Error, unless its outcome is followed, held, canceled
// or closed. So a busy lock is no error for TryAcquire or when AcquireOptions.Wait runs out, but it is
// when the context's deadline passes. A wait that ends during a known outage or quarantine is an
// error whatever its outcome.
//
// A hold has the status Error if its release failed or its lease was lost. That includes a lease that
// expires because of NoRenew, since its holder may still be working. To block other clients for a fixed
// time without an error, set MinHold and release the lease.
package redlockotel
