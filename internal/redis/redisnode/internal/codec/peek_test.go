package codec

import "testing"

func TestMalformedPeeksAreRejected(t *testing.T) {
	for _, reply := range []any{
		nil,
		[]any{"010", ""},
		[]any{"01", "", "0"},
		[]any{"0x1", "", "0"},
		[]any{"010", "", "-1"},
		[]any{"010", "", "1", "x"},
	} {
		if got, err := decodePeek(reply, 3); err == nil {
			t.Errorf("%q was read as %+v", reply, got)
		}
	}
}
