package protocol

import (
	"strconv"

	"example.com/redlock/internal/monotime"
)

const (
	// TraceSpare is for how many milliseconds a trace outlasts its lease, and so the longest jump that it covers: a day.
	TraceSpare = 24 * 3600 * 1000
	// MaxTraceLead limits how much longer a trace lasts if its holder's clock is ahead of the node's: a year.
	MaxTraceLead = 365 * TraceSpare
)

// Trace is what a node remembers of a lease or minimum hold until it is released, even after it has expired. It lets
// the next taker check that expiry against its own clocks. docs/protocol.md has the rule.
type Trace struct {
	// ID is the id of the lease, or KeptHolder.
	ID string
	// Expires is a time by the node's clock before which the lease does not expire, in milliseconds since 1970.
	Expires int64
	// TTL is for how many milliseconds the lease was to last when the holder's clocks showed Clocks.
	TTL    int64
	Clocks monotime.Clocks
	// Disputed is true if the lease was gone, and a taker or Tidy has found time left. Clocks are then that client's.
	Disputed bool
	// Record has the token and the owner of the lease, in the form of Record.Value.
	Record string
}

// Append appends the stored form: "<id> <expires> <ttl> <wall> <boot> <uptime> <1 if disputed, else 0> <record>".
func (t *Trace) Append(b []byte) []byte {
	b = append(append(b, t.ID...), ' ')
	b = append(strconv.AppendInt(b, t.Expires, 10), ' ')
	b = append(strconv.AppendInt(b, t.TTL, 10), ' ')
	b = t.Clocks.Append(b)
	if t.Disputed {
		b = append(b, " 1 "...)
	} else {
		b = append(b, " 0 "...)
	}
	return append(b, t.Record...)
}

// KeptUntil returns until when the node stores the trace, by its own clock. If that clock is slow, the holder's deadline
// counts, so that the trace survives the correction.
func (t *Trace) KeptUntil() int64 {
	lead := min(max(t.Clocks.Wall+t.TTL-t.Expires, 0), MaxTraceLead)
	return t.Expires + lead + TraceSpare
}
