//go:build unix

package load

import (
	"os"
	"testing"
)

// Each process has an arbiter of its own, over the same memory.
func TestTokensAreInOrderOverAllProcesses(t *testing.T) {
	path, err := newArbiterFile()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(path) })
	var arbiters [2]*arbiter
	for i := range arbiters {
		if arbiters[i], err = openArbiter(path, 1); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { arbiters[i].close() })
	}
	for i, step := range []struct {
		token uint64
		want  bool
	}{{5, true}, {5, false}, {7, true}, {0, true}, {6, false}, {8, true}} {
		if got := arbiters[i%2].inOrder(0, step.token); got != step.want {
			t.Errorf("token %d, the %d. holder: in order: %v", step.token, i+1, got)
		}
	}
}
