package answer

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// Place is a waiter's place in the line of a name, in the words of nodes. The waiter has
// one attempt after the other; their ids follow from their numbers, so that none has
// to be remembered.
type Place struct {
	Name  string
	Mode  protocol.Mode
	Owner string
	TTL   time.Duration
	// Waiter names the place, the same all the time, and Client the process.
	Waiter, Client string
	// Stem is what the ids of the attempts begin with: StemDigits hexadecimal digits,
	// which nobody else has.
	Stem string
	// Arrival is the number that the ticket is drawn from, the same on all nodes.
	Arrival uint64
}

// StemDigits and numberDigits make up an id.
const (
	StemDigits   = 24
	numberDigits = 8
)

// ID names an attempt.
func (p *Place) ID(number int) string { return fmt.Sprintf("%s%0*x", p.Stem, numberDigits, number) }

// Own reports whether id is an attempt of the place, and which. A place without a stem has
// none.
func (p *Place) Own(id string) (number int, own bool) {
	digits, own := strings.CutPrefix(id, p.Stem)
	n, err := strconv.ParseUint(digits, 16, 4*numberDigits)
	return int(n), own && len(digits) == numberDigits && err == nil
}

// Op is the operation that carries out what the waiter w wants at a node. The proposal
// is for what the node may have to give out; it is the same for all that is wanted at
// once, so that their numbers agree.
func (p *Place) Op(w *core.Waiter, e core.LineEffect, proposal uint64) protocol.Op {
	op := protocol.Op{Name: p.Name, ID: p.ID(e.Attempt), Proposal: proposal}
	switch e.Kind {
	case core.LiftTo:
		return protocol.Op{Kind: protocol.Raise, Name: p.Name, ID: op.ID, Stored: e.Stored, Token: e.Token}
	case core.Leave:
		op.Kind, op.Place.Waiter = protocol.Release, p.Waiter
		return op
	case core.Ask:
		op.Kind, op.TTL = protocol.Wait, p.TTL.Milliseconds()
		if w.Ticket() == 0 {
			op.Proposal = p.Arrival
		}
	case core.GiveBack:
		op.Kind, op.NewID = protocol.Release, p.ID(e.Heir)
		op.Yield, op.Rest = e.Yield, e.Rest.Milliseconds()
	}
	op.Mode, op.Owner = p.Mode, p.Owner
	op.Place = protocol.Place{Waiter: p.Waiter, Client: p.Client, Ticket: w.TicketAt(e.Node), Beat: e.Beat}
	return op
}
