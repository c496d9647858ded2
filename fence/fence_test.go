package fence_test

import (
	"math"
	"testing"

	"example.com/redlock/fence"
)

func TestPlusReturnsATokenOrZero(t *testing.T) {
	for _, test := range []struct {
		token  fence.Token
		offset uint64
		want   fence.Token
	}{
		{3, 0, 3},
		{3, 30, 33},
		{fence.MaxToken - 1, 1, fence.MaxToken},
		{fence.MaxToken - 1, 2, 0},
		{3, math.MaxUint64, 0}, // would wrap to 2
		{0, 30, 0},
		{fence.MaxToken + 1, 0, 0},
	} {
		if got := test.token.Plus(test.offset); got != test.want {
			t.Errorf("%v plus %d is %v, want %v", test.token, test.offset, got, test.want)
		}
	}
}
