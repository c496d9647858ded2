package difftest

import (
	"fmt"
	"testing"

	"example.com/redlock/internal/nodemodel"
	"example.com/redlock/internal/protocol"
)

// TestB106ReadersThatFollowEachOther without end leave a note of bounded length of their
// processes, the same on a server and in the model.
func TestB106ReadersThatFollowEachOther(t *testing.T) {
	f := setUp(t)
	guard, _ := protocol.ParseGuard(f.guard)
	model := nodemodel.New(guard.Life)
	model.Set(f.keys.Guard(), nodemodel.Value{Text: f.guard})
	for i := range 100 {
		id := fmt.Sprintf("%032x", i)
		call := f.call(protocol.Op{
			Kind: protocol.Wait, Name: "x", ID: id, TTL: 1000, Proposal: 1, Mode: protocol.Shared,
			Place: protocol.Place{Waiter: id, Client: fmt.Sprintf("%032x", 1000+i), Beat: 1},
		})
		got, err := f.node.Call(t.Context(), call)
		if err != nil {
			t.Fatal(err)
		}
		want := model.Apply(call, got.Time)
		if got.Answers[0].Code != protocol.Granted || want.Answers[0].Code != protocol.Granted {
			t.Fatalf("reader %d: server %+v, model %+v", i, got.Answers[0], want.Answers[0])
		}
	}
	got := f.do("HGET", f.keys.Waiters("x"), "assigned")
	if want, _ := model.Field(f.keys.Waiters("x"), "assigned"); got != want || len(got) > 1100 {
		t.Errorf("%d bytes on the server, %d in the model:\n%s\n%s", len(got), len(want), got, want)
	}
}
