package difftest

import (
	"reflect"

	"example.com/redlock/internal/redis/protocol"
)

// comparePeek compares what the node and the model tell of a semaphore whose entrance is ask.Name.
func (c *comparison) comparePeek(ask protocol.Line) {
	for _, client := range []string{clientA, clientB} {
		ask.Peek = &protocol.Peek{Slots: names, Client: client}
		got, err := c.node.Line(c.t.Context(), ask)
		if want := c.model.Line(ask, c.now); err != nil || !reflect.DeepEqual(got, want) {
			c.fail("peek: server %+v, model %+v, %v", got.Peek, want.Peek, err)
		}
	}
}
