package protocol

import "time"

// CallError is why a whole call, or a hello, got no reply.
type CallError struct {
	// Sent is true if the node may have carried the call out, or may still do
	// so. False only if it is certain that nothing ran: the connection could
	// not be made, or the server refused the script as a whole.
	Sent bool
	// Denied is true if the credentials do not allow what a lock needs.
	Denied bool
	// Busy is true if the server has answered, but refuses the call for now, as with a full disk.
	Busy bool
	// Throttled is true if the server cannot check logins for now, and quick retries would prolong that.
	Throttled bool
	// Mode is what the server runs as, if that is why it refused.
	Mode string
	// Misplaced says why the server does not fit the URL, and which URL would do if that is known.
	Misplaced string
	// Unsupported is true if the server lacks a command or an option that locks need.
	Unsupported bool
	// Lacks is a field that a check needs, and that the server's INFO does not have. It is
	// "INFO" if the server refuses that command alone.
	Lacks string
	// Replica is true if the server has refused a hello because it is a replica.
	Replica bool
	// Several is true if the address leads to several servers.
	Several bool
	// RetryAfter, unless zero, is the rest of a back-off that has kept the node from trying some of its servers.
	RetryAfter time.Duration
	// Err is the cause; its text holds no credentials.
	Err error
}

func (e *CallError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *CallError) Unwrap() error { return e.Err }
