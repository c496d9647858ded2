package sim

import "example.com/redlock/fence"

// register is the resource that a lock protects: a number that each writer increments with a separate read
// and write. There are two copies, one behind a fencing gate and one without a gate.
type register struct {
	gate          fence.Gate
	value         int
	accepted      int // writes that the gate accepted
	tornReads     int // readers that were admitted twice and saw different values
	ungatedValue  int // the copy without a gate
	ungatedWrites int // writes to ungatedValue
}

// open opens the gate with c, so that it rejects older claims from now on, and then reads the value.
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

// readAgain repeats a read, and counts it as torn if the value differs from seen. It returns false if a
// writer has opened the gate meanwhile.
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
