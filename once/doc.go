// Package once lets one caller do a piece of work while all others wait for its result, across processes
// and hosts. Use [Get] for a value that requests wait for, such as a cached page or an access token. Use [Do]
// for work without a value, such as migrating a database at start-up.
//
// The result lives wherever the work puts it, and the caller supplies a function that looks for it. The
// package remembers nothing, so the work runs again as soon as the result is missing. To run a job once
// per period and have the other hosts skip it, use package every.
//
// # How callers wait
//
// The callers that share a Locker, a name and a TTL wait together inside the process, and only one request
// for the lock goes to the store. It tries the lock first. If the lock is held, it waits for a shared lease,
// which all processes get at the same moment when the worker releases the lock.
//
// If there is still no result, for example because the work has failed, the process joins the queue for
// the exclusive lock. The waiting processes then take the lock in turn, which is slower.
//
// Of the callers of Do that wait together, the one with the latest deadline gets the exclusive lease, because
// it is the most likely to finish the work.
//
// # Events
//
// For the callers that wait together, the Locker's [redlock.Observer] sees one wait, followed by an exclusive
// lease or a brief shared lease. It sees a second wait if the process joins the queue for the exclusive lock.
// Only this second wait can make the Locker report an overloaded lock. Each of the other callers causes
// [redlock.EventFollowed] when its wait ends. A caller whose own context or Wait ends counts as a failed acquisition
// instead. If all callers of Get leave, their shared wait counts as one more.
package once
