package client

import (
	"testing"

	"example.com/redlock/internal/redis/protocol"
)

// A spare batch may stay unused for a long time, so it must not keep ended leases from being garbage collected.
func TestARecycledBatchRefersToNoLease(t *testing.T) {
	m := &Machine{links: make([]Link, 1)}
	tasks := []task{{attempt: new(Attempt)}}
	ops := []protocol.Op{{Name: "x"}}
	m.Recycle(&Batch{tasks: tasks, Call: protocol.Call{Ops: ops}})
	if tasks[0].attempt != nil || ops[0].Name != "" {
		t.Errorf("it still has %p and %+v", tasks[0].attempt, ops[0])
	}
}

func TestSpareBatchesAreBounded(t *testing.T) {
	const nodes = 3
	m := &Machine{links: make([]Link, nodes)}
	for range 1_000 {
		m.Recycle(new(Batch))
	}
	if got, want := len(m.spareBatches), nodes*maxInFlight; got != want {
		t.Errorf("%d batches are kept, want %d", got, want)
	}
}
