package quorum_test

import (
	"runtime/debug"
	"testing"

	"go.uber.org/goleak"

	"example.com/redlock/internal/testutil/testaid"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	debug.SetGCPercent(400) // the tests make much garbage on a small heap
	goleak.VerifyTestMain(m)
}
