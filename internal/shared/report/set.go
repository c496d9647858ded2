package report

import (
	"time"

	"example.com/redlock/internal/shared/contract"
)

// Whole returns a Part that is reported and logged like an ordinary call for r, even if the caller then
// adds an OnWait of its own.
func Whole(r contract.Request) *Part {
	return &Part{Of: r.Name, LogWait: r.OnWait == nil, whole: true}
}

// Reveal reports a hidden part to the Observer as a separate call, which acquired lease after waiting for took.
func (p *Part) Reveal(lease contract.Lease, took time.Duration) {
	t := p.trace
	if t == nil {
		return
	}
	began := t.clock.Now().Add(-took)
	_, _ = t.wait(began, func(*Trace) (contract.Lease, error) { return lease, nil })
	t.announce(began, lease)
}
