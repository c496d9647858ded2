package sim

import "example.com/redlock/fence"

// register is what a name guards: a number that every holder adds to by reading
// it and writing one more. It is kept twice, behind a gate and without one.
type register struct {
	gate          fence.Gate
	value         int
	accepted      int // writes
	tornReads     int // readers that were admitted twice and saw two values
	ungatedValue  int // without the gate
	ungatedWrites int // writes to loose
}

// open makes the gate refuse what goes before the claim, before the first read, and
// reads.
func (r *register) open(c fence.Claim) (value int, ok bool) {
	gate, err := r.gate.Open(c)
	if err != nil {
		return 0, false
	}
	r.gate = gate
	return r.value, true
}

// write stores a value, unless the gate was opened with another claim meanwhile.
func (r *register) write(c fence.Claim, value int) bool {
	if r.gate.Check(c) != nil {
		return false
	}
	r.value = value
	r.accepted++
	return true
}

// readAgain reads what was seen before, unless a writer has opened the gate meanwhile.
func (r *register) readAgain(c fence.Claim, seen int) bool {
	if r.gate.Check(c) != nil {
		return false
	}
	if r.value != seen {
		r.tornReads++
	}
	return true
}

func (r *register) writeUngated(value int) {
	r.ungatedValue = value
	r.ungatedWrites++
}
