// Package redlock is a distributed lock over one, three or five independent Redis
// servers.
//
// A Locker takes leases, which are locks that end by themselves unless they are renewed:
//
//	lk, err := redlock.Open(ctx, []string{"redis://a:6379", "redis://b:6379", "redis://c:6379"}, nil)
//	err = lk.Do(ctx, "invoice/42", nil, func(ctx context.Context, l *redlock.Lease) error {
//		return charge(ctx, l.Token())
//	})
//
// A lease is held while a majority of the servers agrees, and the Locker renews it. If it
// cannot be kept, its Context is cancelled, with the reason, before anybody else can hold
// the name. Its Token is a number that only grows: with it the guarded resource can refuse
// a holder that comes late.
//
// Locker.AcquireAll takes several names or none, in any order, without deadlocks.
//
// No lock service can stop a process that is suspended, or a request that has already left
// it. If two overlapping holders must never harm your data, pass the token to a check at
// the resource: package fence.
//
// The algorithm is the one that the Redis documentation calls Redlock ("Distributed Locks
// with Redis"), with fencing tokens, a check of the server's identity behind all that
// grants, and stricter arithmetic of time. docs/protocol.md describes all of it. With
// Options.PlainKeys this library and Redlock clients in other languages exclude each other.
package redlock
