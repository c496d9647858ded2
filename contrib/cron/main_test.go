package cronlock

import (
	"testing"

	"go.uber.org/goleak"

	"example.com/redlock/internal/testutil/testaid"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	goleak.VerifyTestMain(m)
}

// must is for the steps that set a test up.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
