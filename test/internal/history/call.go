package history

import (
	"fmt"
	"time"

	"example.com/redlock/fence"
)

// Call is one call of Acquire, and what became of its lease.
type Call struct {
	ID      int
	Client  string
	Name    string
	Shared  bool
	TTL     time.Duration
	MinHold time.Duration

	// Wait is the time in Acquire. It contains the real one.
	Wait Span
	// Granted says that Acquire returned a lease. Only then are the next four fields set.
	Granted bool
	Token   fence.Token
	Fenced  bool
	// Hold is the time for which the lease was seen to be valid. It begins where Wait ends, and
	// is empty if the lease was over by then.
	Hold Span
	// Work is the time for which the program acted as the holder: until it released the lease or
	// noticed its loss, or until its last access to the resource if that came later.
	Work Span

	// Outcome is Failed, GaveUp, Released or Lost. It is empty if the client or the run ended first.
	Outcome Kind
	EndedAt time.Duration
	Err     string
	// FailedRelease is the event of that kind, or nil.
	FailedRelease *Event
}

func (c *Call) String() string {
	mode := "exclusive"
	if c.Shared {
		mode = "shared"
	}
	return fmt.Sprintf("call %d of %s (%q, %s, token %d)", c.ID, c.Client, c.Name, mode, c.Token)
}

// conflicts reports whether two calls of one name must exclude each other.
func (c *Call) conflicts(other *Call) bool { return !c.Shared || !other.Shared }

// Calls returns the calls in the order in which they began.
func (h History) Calls() []*Call {
	var calls []*Call
	byID := make(map[int]*Call)
	waiting := make(map[int]*Call)
	for _, e := range h {
		switch e.Kind {
		case Asked:
			c := &Call{ID: e.ID, Client: e.Actor, Name: e.Name, Shared: e.Shared, TTL: e.TTL, MinHold: e.MinHold}
			c.Wait = Span{e.At, h.Span().To}
			calls = append(calls, c)
			byID[e.ID] = c
			waiting[e.ID] = c
		case Granted, Failed, GaveUp:
			delete(waiting, e.ID)
		case ClientJoined:
			endWaits(waiting, e)
		}
		if c := byID[e.ID]; c != nil {
			c.apply(e)
		}
	}
	return calls
}

// endWaits ends the waits of a process that was killed, when another takes its name.
func endWaits(waiting map[int]*Call, joined Event) {
	for id, c := range waiting {
		if c.Client == joined.Actor {
			c.Wait.To = joined.At
			delete(waiting, id)
		}
	}
}

func (c *Call) apply(e Event) {
	switch e.Kind {
	case Granted:
		c.Granted = true
		c.Token = e.Token
		c.Fenced = e.Fenced
		c.Wait.To = e.At
		c.Hold = Span{e.At, e.At}
		c.Work = c.Hold
	case Failed, GaveUp:
		c.Wait.To = e.At
		c.end(e)
	case Valid:
		c.Hold.To = e.At
		c.Work.To = e.At
	case Released, Lost:
		c.Work.To = e.At
		c.end(e)
	case ReleaseFailed:
		c.FailedRelease = &e
	case DidRead, DidWrite, Refused:
		c.Work.To = e.At
	}
}

func (c *Call) end(e Event) {
	c.Outcome = e.Kind
	c.EndedAt = e.At
	c.Err = e.Text
}
