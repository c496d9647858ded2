package cliproc

import (
	"encoding/json"
	"strings"
	"time"
)

// Event is a line that run --json writes to stderr.
type Event struct {
	Time        time.Time `json:"time"`
	Event       string    `json:"event"`
	Name        string    `json:"name"`
	Owner       string    `json:"owner"`
	Token       uint64    `json:"token"`
	PID         int       `json:"pid"`
	Code        int       `json:"code"`
	Because     string    `json:"because"`
	GraceMS     int64     `json:"grace_ms"`
	RemainingMS int64     `json:"remaining_ms"`
	WaitMS      int64     `json:"wait_ms"`
}

// Events returns the events so far.
func (p *Process) Events() []Event {
	p.t.Helper()
	var events []Event
	for line := range strings.Lines(p.Stderr.String()) {
		if !strings.HasPrefix(line, "{") || !strings.HasSuffix(line, "\n") {
			continue // the command's own, or still being written
		}
		var e Event
		if err := json.Unmarshal([]byte(line), &e); err != nil || e.Event == "" {
			p.t.Fatalf("not an event: %s (%v)", line, err)
		}
		events = append(events, e)
	}
	return events
}

// Event returns the first event of a kind, and whether there was one.
func (p *Process) Event(kind string) (Event, bool) {
	p.t.Helper()
	for _, e := range p.Events() {
		if e.Event == kind {
			return e, true
		}
	}
	return Event{}, false
}

// AwaitEvent returns the first event of a kind, once there is one.
func (p *Process) AwaitEvent(kind string) Event {
	p.t.Helper()
	var e Event
	p.await("the event "+kind, func() (ok bool) {
		e, ok = p.Event(kind)
		return ok
	})
	return e
}
